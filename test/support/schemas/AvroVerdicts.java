import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import org.apache.avro.Schema;
import org.apache.avro.SchemaCompatibility;
import org.apache.avro.SchemaNormalization;

/** For each input line "reader TAB writer", prints the verdict, the reader as Avro prints it, and its fingerprint. */
public class AvroVerdicts {
  public static void main(String[] args) throws Exception {
    var input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    var output = new StringBuilder();
    for (String line; (line = input.readLine()) != null; ) {
      String[] pair = line.split("\t");
      Schema reader = new Schema.Parser().parse(pair[0]);
      Schema writer = new Schema.Parser().parse(pair[1]);
      var verdict = SchemaCompatibility.checkReaderWriterCompatibility(reader, writer).getType();
      output.append(verdict).append('\t').append(reader);
      output.append(String.format("\t%016x\n", Long.reverseBytes(SchemaNormalization.parsingFingerprint64(reader))));
    }
    System.out.print(output);
  }
}

import com.google.protobuf.DescriptorProtos.FileDescriptorProto;
import com.google.protobuf.Descriptors.FileDescriptor;
import com.google.protobuf.DynamicMessage;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Message;
import com.google.protobuf.util.JsonFormat;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.Base64;
import java.util.List;

/** For each input line "file descriptor TAB data", both in Base64, prints how the file's first message reads the data. */
public class ProtobufReadings {
  public static void main(String[] args) throws Exception {
    var input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    var printer = JsonFormat.printer().preservingProtoFieldNames().alwaysPrintFieldsWithNoPresence().omittingInsignificantWhitespace();
    var output = new StringBuilder();
    for (String line; (line = input.readLine()) != null; ) {
      String[] pair = line.split("\t", -1);
      var file = FileDescriptor.buildFrom(FileDescriptorProto.parseFrom(Base64.getDecoder().decode(pair[0])), new FileDescriptor[0]);
      try {
        var message = DynamicMessage.parseFrom(file.getMessageTypes().get(0), Base64.getDecoder().decode(pair[1]));
        output.append(hasUnknown(message) ? "partial\t" : "whole\t").append(printer.print(message)).append('\n');
      } catch (InvalidProtocolBufferException refusal) {
        output.append("refused\tnull\n");
      }
    }
    System.out.writeBytes(output.toString().getBytes(StandardCharsets.UTF_8));
    System.out.flush();
  }

  static boolean hasUnknown(Object value) {
    if (value instanceof List<?> items) return items.stream().anyMatch(ProtobufReadings::hasUnknown);
    if (!(value instanceof Message message)) return false;
    return !message.getUnknownFields().asMap().isEmpty() || hasUnknown(List.copyOf(message.getAllFields().values()));
  }
}

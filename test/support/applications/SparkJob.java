import org.apache.spark.api.java.function.VoidFunction2;
import org.apache.spark.sql.Dataset;
import org.apache.spark.sql.Row;
import org.apache.spark.sql.SparkSession;

/** Arguments: BOOTSTRAP TOPIC CHECKPOINTS [MAX_OFFSETS_PER_TRIGGER]. Prints `batch ID [VALUE, ...]` for each batch. */
public class SparkJob {
  public static void main(String[] args) throws Exception {
    var spark = SparkSession.builder()
        .master("local[1]")
        .config("spark.ui.enabled", "false")
        .config("spark.driver.host", "127.0.0.1")
        .config("spark.driver.bindAddress", "127.0.0.1")
        .getOrCreate();
    spark.sparkContext().setLogLevel("ERROR");
    var reader = spark.readStream()
        .format("kafka")
        .option("kafka.bootstrap.servers", args[0])
        .option("subscribe", args[1])
        .option("startingOffsets", "earliest");
    if (args.length > 3) reader.option("maxOffsetsPerTrigger", args[3]);
    VoidFunction2<Dataset<Row>, Long> print = (batch, id) -> {
      var values = batch.collectAsList().stream().map(row -> row.getString(0)).toList();
      System.out.println("batch " + id + " " + values);
    };
    reader.load()
        .selectExpr("CAST(value AS STRING)")
        .writeStream()
        .option("checkpointLocation", args[2])
        .foreachBatch(print)
        .start()
        .awaitTermination();
  }
}

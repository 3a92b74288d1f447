package example;

import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import com.google.gson.JsonParser;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.util.List;

/** A three-node Kafka cluster. It ends when it is closed, or when this JVM dies. */
final class Cluster implements AutoCloseable {
  final List<String> brokers;
  private final String console;
  private final Process process;
  private final HttpClient http = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();

  Cluster() throws IOException {
    process = new ProcessBuilder("odradek", "up", "--ephemeral", "--faults", "--json")
        .redirectError(ProcessBuilder.Redirect.INHERIT)
        .start();
    String line = process.inputReader().readLine();
    if (line == null) throw new IOException("the cluster did not start: see its standard error");
    JsonObject ready = JsonParser.parseString(line).getAsJsonObject();
    brokers = ready.getAsJsonArray("kafka").asList().stream().map(JsonElement::getAsString).toList();
    console = ready.get("console").getAsString();
  }

  /** Calls a route of the console's JSON API. Its input is in the path's query. */
  JsonElement call(String method, String path) throws IOException, InterruptedException {
    HttpRequest request = HttpRequest.newBuilder(URI.create(console + "/api" + path))
        .method(method, HttpRequest.BodyPublishers.noBody())
        .build();
    HttpResponse<String> response = http.send(request, HttpResponse.BodyHandlers.ofString());
    if (response.statusCode() != 200) throw new IOException(method + " " + path + ": " + response.body());
    return JsonParser.parseString(response.body());
  }

  int leaderOf(String topic) throws IOException, InterruptedException {
    return call("GET", "/faults/leader?topic=" + topic).getAsJsonObject().get("leader").getAsInt();
  }

  @Override
  public void close() throws IOException, InterruptedException {
    http.close();
    process.getOutputStream().close();
    process.waitFor();
  }
}

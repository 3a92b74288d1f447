package failover

import (
	"encoding/json"
	"io"
	"net/http"
	"os"
	"os/exec"
	"testing"
)

type cluster struct {
	Kafka   []string
	Console string
}

// startCluster starts three Kafka nodes. They end with the test, or when this process dies.
func startCluster(t *testing.T) cluster {
	t.Helper()
	command := exec.Command("odradek", "up", "--ephemeral", "--faults", "--json")
	command.Stderr = os.Stderr
	input, err := command.StdinPipe()
	check(t, err)
	output, err := command.StdoutPipe()
	check(t, err)
	check(t, command.Start())
	t.Cleanup(func() {
		input.Close()
		check(t, command.Wait())
	})
	var ready cluster
	check(t, json.NewDecoder(output).Decode(&ready))
	return ready
}

// call calls a route of the console's JSON API. Its input is in the path's query.
func (c cluster) call(t *testing.T, method, path string) []byte {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), method, c.Console+"/api"+path, nil)
	check(t, err)
	response, err := http.DefaultClient.Do(request)
	check(t, err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	check(t, err)
	if response.StatusCode != http.StatusOK {
		t.Fatalf("%s %s: %s", method, path, body)
	}
	return body
}

func (c cluster) leaderOf(t *testing.T, topic string) int {
	t.Helper()
	var result struct{ Leader int }
	check(t, json.Unmarshal(c.call(t, "GET", "/faults/leader?topic="+topic), &result))
	return result.Leader
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Replays prepared requests and discards the responses, so that the servers get nearly the whole machine. It checks
// every error code and length. bench/README.md lists the arguments.
#include "replay-lockstep.h"
#include "replay-zookeeper.h"

static const struct {
  const char *name;
  void (*run)();
} operations[] = {
    {"produce", replay_produce},
    {"singles", replay_singles},
    {"fetch", replay_fetch},
    {"session", replay_session},
    {"lockstep", replay_lockstep},
    {"get", replay_get},
    {"mixed", replay_mixed},
    {"children", replay_children},
};

int main(int count, char **values) {
  read_arguments(count, values);
  const char *op = text_of("op");
  for (size_t i = 0; i < sizeof operations / sizeof *operations; i++) {
    if (strcmp(op, operations[i].name) != 0) continue;
    operations[i].run();
    return 0;
  }
  fail("op=%s: no such operation", op);
}

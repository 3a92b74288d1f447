// The replay driver's ZooKeeper loads. connect= lists the members, and each gets an equal share of the sessions.
#include "wire.h"

#define MEMBERS_MAX 16
#define ZNODES 1000
#define SESSION_TIMEOUT_MS 30000
#define STAT_BYTES 68
#define NODE_EXISTS (-110)
// Children are named n0000000, n0000001, and so on.
#define NAME_BYTES 8
#define READER_PAUSE_US 2000

enum operation { CREATE = 1, DELETE = 2, GET_DATA = 4, SET_DATA = 5, GET_CHILDREN = 8, SYNC = 9, MULTI = 14, CLOSE = -11 };

static const char *root;
static char *members[MEMBERS_MAX], *data;
static int members_count, data_bytes, window;
static uint64_t load_until_us;
static atomic_ullong answered;

static size_t begin_operation(struct output *out, enum operation operation) {
  size_t start = begin_sized(out);
  put(out, 4, 1); // xid: replies come in order
  put(out, 4, operation);
  return start;
}

static void put_child(struct output *out, int number) {
  char path[300];
  snprintf(path, sizeof path, "%s/n%07d", root, number);
  put_text(out, 4, path);
}

// What follows the path of a create.
static void put_creation(struct output *out) {
  put_text(out, 4, data);
  put(out, 4, 1);
  put(out, 4, 31); // all permissions
  put_text(out, 4, "world");
  put_text(out, 4, "anyone");
  put(out, 4, 0); // persistent
}

// Reads a reply's header. Any error but `allowed` ends the driver. Returns the length of the body.
static int64_t begin_reply(struct connection *from, int allowed) {
  uint64_t end = begin_message(from);
  if (get(from, 4) != 1) fail("a reply with a wrong xid");
  get(from, 8); // zxid
  int64_t code = get(from, 4);
  if (code != 0 && code != allowed) fail("a request under %s: error code %lld", root, (long long)code);
  return (int64_t)(end - from->consumed);
}

// Sends the operation that was begun in `out`, empties it, and begins the reply.
static int64_t call(struct connection *to, struct output *out, int allowed) {
  end_sized(out, 4);
  send_bytes(to, out->bytes, out->length);
  out->length = 0;
  return begin_reply(to, allowed);
}

// The session's member has applied every earlier write when this returns.
static struct connection *open_session(int number) {
  struct connection *to = connect_to(members[number % members_count], INPUT_BYTES);
  struct output out = {};
  size_t start = begin_sized(&out);
  put(&out, 4, 0); // protocol version
  put(&out, 8, 0); // last zxid seen
  put(&out, 4, SESSION_TIMEOUT_MS);
  put(&out, 8, 0); // session id
  put(&out, 4, 16);
  memset(extend(&out, 17), 0, 17); // password, read-only
  end_sized(&out, start);
  send_bytes(to, out.bytes, out.length);
  uint64_t end = begin_message(to);
  get(to, 4);
  if (get(to, 4) <= 0) fail("%s refused a session", members[number % members_count]);
  skip(to, (int64_t)(end - to->consumed));
  out.length = 0;
  begin_operation(&out, SYNC);
  put_text(&out, 4, "/");
  skip(to, call(to, &out, 0));
  free(out.bytes);
  return to;
}

static void close_session(struct connection *to) {
  struct output out = {};
  begin_operation(&out, CLOSE);
  call(to, &out, 0);
  close(to->socket);
  free(out.bytes);
  free(to);
}

static void create_children(struct connection *to, int first, int count) {
  struct output out = {};
  begin_operation(&out, MULTI);
  for (int i = 0; i < count; i++) {
    put(&out, 4, CREATE);
    put(&out, 1, 0); // not the last
    put(&out, 4, -1);
    put_child(&out, first + i);
    put_creation(&out);
  }
  put(&out, 4, -1);
  put(&out, 1, 1);
  put(&out, 4, -1);
  int64_t length = call(to, &out, 0);
  if (get(to, 4) != CREATE) fail("the children of %s were not created", root);
  skip(to, length - 4);
  free(out.bytes);
}

// Creates root= with its children, unless an earlier run has.
static void prepare_tree(int children) {
  root = text_of("root");
  if (strlen(root) > 255) fail("root=: at most 255 bytes");
  for (char *name = strtok(allocated(strdup(text_of("connect"))), ","); name != nullptr; name = strtok(nullptr, ",")) {
    if (members_count == MEMBERS_MAX) fail("more than %d members", MEMBERS_MAX);
    members[members_count++] = name;
  }
  if (members_count == 0) fail("connect= is empty");
  data_bytes = (int)number_within("size", 100, 0, 100000);
  data = memset(allocated(calloc(1, (size_t)data_bytes + 1)), 'x', (size_t)data_bytes);
  struct connection *to = open_session(0);
  struct output out = {};
  begin_operation(&out, CREATE);
  put_text(&out, 4, root);
  put_creation(&out);
  int64_t created = call(to, &out, NODE_EXISTS);
  skip(to, created);
  // Well below the limit of 1 MB for a request.
  int step = 200000 / (data_bytes + 400);
  for (int first = 0; created > 0 && first < children; first += step)
    create_children(to, first, children - first < step ? children - first : step);
  close_session(to);
}

// One session, and a request of the same length for each znode.
struct load {
  struct connection *session;
  struct output requests;
  size_t next;
  int64_t reply_bytes;
  struct samples waits;
};

static struct load *prepare_load(int number, enum operation operation) {
  struct load *load = allocated(calloc(1, sizeof *load));
  load->session = open_session(number);
  load->reply_bytes = operation == GET_DATA ? 4 + data_bytes + STAT_BYTES : STAT_BYTES;
  // Twice, so that a window never wraps.
  for (int i = 0; i < 2 * ZNODES; i++) {
    size_t start = begin_operation(&load->requests, operation);
    put_child(&load->requests, i % ZNODES);
    if (operation == SET_DATA) put_text(&load->requests, 4, data);
    if (operation == SET_DATA) put(&load->requests, 4, -1); // any version
    else put(&load->requests, 1, 0);                        // no watch
    end_sized(&load->requests, start);
  }
  return load;
}

static void send_requests(struct load *load, int count) {
  size_t length = load->requests.length / (2 * ZNODES);
  send_bytes(load->session, load->requests.bytes + load->next * length, (size_t)count * length);
  load->next = (load->next + (size_t)count) % ZNODES;
}

static void read_replies(struct load *load, int count) {
  for (int i = 0; i < count; i++) {
    int64_t length = begin_reply(load->session, 0);
    if (length != load->reply_bytes) fail("a reply of %lld bytes, not %lld", (long long)length, (long long)load->reply_bytes);
    skip(load->session, length);
  }
}

// Refills the window in one write whenever half of its replies have arrived.
static void *pipeline(void *load) {
  int half = (window + 1) / 2;
  send_requests(load, window);
  while (now_us() < load_until_us) {
    read_replies(load, half);
    answered += (unsigned long long)half;
    send_requests(load, half);
  }
  read_replies(load, window);
  answered += (unsigned long long)window;
  return nullptr;
}

static void *read_one_by_one(void *argument) {
  struct load *load = argument;
  do {
    usleep(READER_PAUSE_US);
    uint64_t sent = now_us();
    send_requests(load, 1);
    read_replies(load, 1);
    add_sample(&load->waits, now_us() - sent);
  } while (now_us() < load_until_us);
  return nullptr;
}

// With `readers`, one more session on each member times single reads meanwhile.
static void run_pipelines(enum operation operation, int readers) {
  int connections = (int)number_within("connections", 3, 1, THREADS_MAX - MEMBERS_MAX);
  window = (int)number_within("inflight", 100, 1, ZNODES);
  uint64_t duration = duration_us("seconds", 3);
  prepare_tree(ZNODES);
  struct load *loads[THREADS_MAX];
  int count = connections + (readers ? members_count : 0);
  for (int i = 0; i < count; i++) loads[i] = prepare_load(i, i < connections ? operation : GET_DATA);
  double cpu = cpu_seconds();
  uint64_t began = now_us();
  load_until_us = began + duration;
  for (int i = 0; i < count; i++) start_thread(i < connections ? pipeline : read_one_by_one, loads[i]);
  join_threads();
  double took = seconds_since(began);
  struct samples waits = {};
  for (int i = 0; i < count; i++) {
    for (size_t at = 0; at < loads[i]->waits.count; at++) add_sample(&waits, loads[i]->waits.values[at]);
    close_session(loads[i]->session);
  }
  printf("{\"count\":%llu,\"seconds\":%.6f,\"operationsPerSecond\":%.1f,\"clientCpuSeconds\":%.3f", answered, took,
         (double)answered / took, cpu_seconds() - cpu);
  if (readers) {
    sort_samples(&waits);
    printf(",\"reads\":%zu,\"p50Ms\":%.3f,\"p99Ms\":%.3f", waits.count, percentile(&waits, 0.5), percentile(&waits, 0.99));
  }
  printf("}\n");
}

static void replay_get() { run_pipelines(GET_DATA, 0); }

static void replay_mixed() { run_pipelines(SET_DATA, 1); }

static void add_and_remove_child(struct connection *to, int number) {
  create_children(to, number, 1);
  struct output out = {};
  begin_operation(&out, DELETE);
  put_child(&out, number);
  put(&out, 4, -1); // any version
  call(to, &out, 0);
  free(out.bytes);
}

// Lists the children on each member in turn. Unless change=0, they change before each list, so that no server can repeat
// its last reply.
static void replay_children() {
  int children = (int)number_within("children", 100000, 1, 9999999);
  long long count = number_within("count", 30, 1, 1000000);
  prepare_tree(children);
  struct connection *sessions[MEMBERS_MAX];
  for (int i = 0; i < members_count; i++) sessions[i] = open_session(i);
  struct output out = {};
  struct samples waits = {};
  uint64_t began = now_us();
  for (long long i = 0; i < count; i++) {
    struct connection *to = sessions[i % members_count];
    if (number_within("change", 1, 0, 1)) add_and_remove_child(to, children);
    begin_operation(&out, GET_CHILDREN);
    put_text(&out, 4, root);
    put(&out, 1, 0); // no watch
    uint64_t sent = now_us();
    int64_t length = call(to, &out, 0);
    if (get(to, 4) != children || length != 4 + (int64_t)children * (4 + NAME_BYTES)) fail("%s does not have %d children", root, children);
    skip(to, length - 4);
    add_sample(&waits, now_us() - sent);
  }
  double took = seconds_since(began);
  for (int i = 0; i < members_count; i++) close_session(sessions[i]);
  sort_samples(&waits);
  printf("{\"count\":%lld,\"seconds\":%.6f,\"p50Ms\":%.3f,\"p99Ms\":%.3f}\n", count, took, percentile(&waits, 0.5),
         percentile(&waits, 0.99));
}

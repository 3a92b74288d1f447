// The one list of suites. vitest.config.ts, npm run suite, the scripts in .ci and the workflows read it.

/** A test file's tier says what runs it. The file has that of its suite, unless it begins with `// @tier NAME`. */
export const TIERS = {
  quick: "npm test, .ci/run, .ci/release and .ci/full",
  gate: ".ci/run, .ci/release and .ci/full",
  release: ".ci/release and .ci/full",
  full: ".ci/full",
};

/** It saturates the machine, so it runs alone. */
export const PEAK_LOAD = "test/servers/peak-load.test.ts";

/** kcat, and Apache's servers and Java client, which Maven fetches. Their old releases need Java 17. */
const PEERS = ["kcat", "zookeeper", "python3-confluent-kafka", "openjdk-17-jdk-headless", "unzip", "procps"];
const OTHER_CLIENTS = ["kazoo", "kafka", "snappy", "lz4", "zstandard", "xxhash", "pip"].map((one) => `python3-${one}`);
const KERBEROS = ["krb5-kdc", "krb5-admin-server", "krb5-user", "libsasl2-modules-gssapi-mit"];
const BARE_SERVERS = ["iproute2", "nftables", "debootstrap", "debian-archive-keyring", "xz-utils"];
const ARM64_EMULATOR = ["qemu-user", "libc6-arm64-cross", "libstdc++6-arm64-cross", "libatomic1-arm64-cross"];
/** At the lowest priority, a test can take many times its usual time. */
export const IN_BACKGROUND = "--testTimeout=3600000";
const SWEEP = 'node dist/sim/main.js --stop --jobs "$(nproc)"';
/** The worlds that also run with the file rules of Windows. */
export const WINDOWS_WORLDS = ["nodes", "operators", "backups"];
const PEAK_LOAD_ALONE = `suite_as_root servers ${PEAK_LOAD}`;
const FIXED_SEED = "test/runner/fixed-seed.ts";
const LINTERS = ["actionlint", "shellcheck .ci/{common,steps,run,release,soak,full} test/runner/own-network"];

/**
 * about          what it tests
 * folders        where its test files are
 * tier           the tier of a file that declares none
 * sharesWorkers  whether its files share their workers, which halves their time. A file opts out with `// @isolated`
 * vitest         options for its files; by default they run one at a time
 * minutes        the time limit of its job in the workflows; a suite without one is not a stage of .ci/full
 * root           whether .ci/full runs its files as root
 * mode           the value of `--mode` with which .ci/full runs its files
 * packages       what it needs from Debian
 * conda          its environments from conda-forge
 * setup          the functions of .ci/common that prepare for it
 * commands       its steps in .ci/run (gate), in .ci/release apart from the queue, and in .ci/full after its files
 */
export const SUITES = [
  {
    name: "unit",
    about: "the tests beside the source, mostly on the simulated host, house rules, and recorded bytes",
    folders: ["src", "bench", "test/house", "test/golden"],
    tier: "quick",
    sharesWorkers: true,
    vitest: { setupFiles: FIXED_SEED, maxWorkers: "100%" },
    minutes: 60,
    commands: { gate: [`suite unit --tier=gate ${IN_BACKGROUND}`], release: ["suite unit --tier=release"] },
  },
  {
    name: "e2e",
    about: "the built programs, with real sockets and npm's clients",
    folders: ["test/e2e"],
    tier: "quick",
    vitest: { maxWorkers: "100%" },
  },
  {
    name: "run",
    about: ".ci/run, which includes npm test",
    minutes: 30,
    packages: [...PEERS, "git", "lz4"],
    setup: ["find_chromium"],
    commands: { full: [".ci/run"] },
  },
  {
    name: "simulation",
    about: "scripted incidents, random faults and deliberate bugs in the simulation",
    folders: ["sim"],
    tier: "gate",
    sharesWorkers: true,
    vitest: { setupFiles: FIXED_SEED, maxWorkers: "100%", testTimeout: 600_000 },
    minutes: 300,
    commands: {
      gate: [
        `suite simulation --tier=gate ${IN_BACKGROUND}`,
        "suite simulation sim/whole-cut-scenarios.test.ts --testNamePattern='under load'",
        "node dist/sim/main.js --seed 1",
      ],
      release: [
        `suite simulation --tier=release ${IN_BACKGROUND}`,
        ...["nodes", "groups", "queues", "backups", "standby"].map((world) => `${SWEEP} --world ${world} --seed 2..3`),
        ...["operators", "outages", "recoveries", "restores", "twins"].map(
          (world) => `${SWEEP} --world ${world} --sweep 4`,
        ),
        `${SWEEP} --windows`,
        ...["nodes", "outages"].map((world) => `${SWEEP} --world ${world} --sweep 1 --twice`),
        "node dist/sim/main.js --mutations --scripted",
      ],
      full: [
        `${SWEEP} --seed 2..120`,
        `${SWEEP} --world operators --sweep 60`,
        ...WINDOWS_WORLDS.map((world) => `${SWEEP} --windows --world ${world} --sweep 20`),
        `${SWEEP} --world queues --sweep 200`,
        `${SWEEP} --world backup-year --sweep 4`,
        `${SWEEP} --world recoveries --sweep 100`,
        `${SWEEP} --world restores --sweep 100`,
        `${SWEEP} --world outages --sweep 200`,
        `${SWEEP} --world standby --sweep 100`,
        `${SWEEP} --world twins --sweep 100`,
        ...["nodes", "cluster", "groups", "ensemble", "operators", "outages", "twins"].map(
          (world) => `${SWEEP} --world ${world} --sweep 5 --twice`,
        ),
        "node dist/sim/main.js --mutations",
      ],
    },
  },
  {
    name: "system",
    about:
      "odradek up, full disks, directories of earlier releases, the console and the site in Chromium, and Prometheus",
    folders: ["test/system", "test/console", "test/monitoring"],
    tier: "release",
    minutes: 90,
    root: true,
    packages: [
      ...PEERS,
      "git",
      "curl",
      "jq",
      "nginx",
      "fonts-wqy-microhei",
      "e2fsprogs",
      "btrfs-progs",
      "iproute2",
      "python3-pip",
      "rclone",
    ],
    conda: ["seaweedfs seaweedfs"],
    setup: ["find_chromium", "unpack_prometheus", "find_cargo"],
    commands: {
      gate: [
        "suite system --tier=gate",
        "suite system test/system/released-site.test.ts --testNamePattern='opens with'",
        "suite system test/system/released-standby.test.ts --testNamePattern='opens with'",
        "suite system test/system/released-undo.test.ts --testNamePattern='opens with'",
        "suite system test/system/released-losses.test.ts --testNamePattern='opens with'",
      ],
    },
  },
  {
    name: "interop",
    about: "other clients, and Apache's servers and tools beside ours and on our directories",
    folders: ["test/interop"],
    tier: "full",
    // Half of their time is spent waiting for sessions to expire.
    vitest: { maxWorkers: 2, testTimeout: 300_000 },
    minutes: 150,
    packages: [...PEERS, ...OTHER_CLIENTS, ...KERBEROS, "git", "curl", "iproute2", "libjemalloc2"],
    setup: ["find_chromium"],
    commands: { gate: ["suite interop --tier=gate"] },
  },
  {
    name: "install",
    about:
      "the package, a git URL, test runners, the server tarballs, the wheels, the examples, and the workflows' files",
    folders: ["test/install"],
    tier: "full",
    vitest: { testTimeout: 300_000, hookTimeout: 300_000 },
    minutes: 60,
    packages: [...PEERS, "git", "xz-utils", "python3-pip", ...ARM64_EMULATOR],
    conda: ["linters actionlint shellcheck"],
    commands: { release: LINTERS, full: LINTERS },
  },
  {
    name: "platforms",
    about: "the packed package under Wine, with musl and on emulated arm64",
    folders: ["test/platforms"],
    tier: "release",
    vitest: { testTimeout: 1_800_000 },
    minutes: 60,
    root: true,
    packages: [..."debootstrap python3-pip unzip debian-archive-keyring".split(" "), ...ARM64_EMULATOR],
  },
  {
    name: "nemesis",
    about: "real processes under faults, and the same histories on our brokers and on Apache's",
    folders: ["test/nemesis", "test/twins"],
    tier: "release",
    vitest: { testTimeout: 600_000, maxConcurrency: 2 },
    minutes: 120,
    root: true,
    packages: [...PEERS, "iproute2", "e2fsprogs", "nftables", "python3-pip"],
  },
  {
    name: "servers",
    about: "the guide and odradek deploy on bare servers, from upgrades to the way to Kafka 4",
    folders: ["test/servers"],
    tier: "full",
    vitest: { testTimeout: 900_000, hookTimeout: 600_000 },
    minutes: 240,
    root: true,
    mode: "queue",
    packages: [
      ...PEERS,
      ...OTHER_CLIENTS,
      ...KERBEROS,
      ...BARE_SERVERS,
      "git",
      "curl",
      "systemd-container",
      "slirp4netns",
      "openssh-client",
      "rclone",
      "gcc",
      "libpam0g-dev",
    ],
    conda: ["seaweedfs seaweedfs"],
    setup: ["find_cargo"],
    commands: { release: [PEAK_LOAD_ALONE], full: [PEAK_LOAD_ALONE] },
  },
  {
    name: "containers",
    about: "the image under Docker and Podman, compose files, Testcontainers, and the Helm chart",
    folders: ["test/containers"],
    tier: "release",
    vitest: { testTimeout: 180_000, hookTimeout: 600_000 },
    minutes: 90,
    root: true,
    packages: [
      ...PEERS,
      ...BARE_SERVERS,
      ..."runc iptables nftables libdevmapper1.02.1 dnsmasq-base slirp4netns podman containernetworking-plugins".split(
        " ",
      ),
      ..."git python3-pip netcat-openbsd curl rclone".split(" "),
    ],
    conda: [
      "compose docker-compose",
      "seaweedfs seaweedfs",
      "kubernetes kubernetes-helm kubernetes-server=1.34 kubernetes-client etcd",
    ],
    setup: ["unpack_docker"],
  },
];

/** Whether the suite has a part in the queue of .ci/release, which is for tests of real processes. */
export function isQueued({ folders, minutes }) {
  const isStage = minutes !== undefined;
  return isStage && (folders?.every((folder) => folder.startsWith("test/")) ?? false);
}

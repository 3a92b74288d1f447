// The one list of suites. vitest.config.ts, npm run suite, the scripts in .ci and the workflows read it.

/** Every test file has one tier, which says what runs it. `npm run suite -- --which` prints them. */
export const TIERS = {
  quick: "npm test, .ci/run, .ci/release and .ci/full",
  gate: ".ci/run, .ci/release and .ci/full",
  release: ".ci/release and .ci/full",
  // For slow black-box tests, whose two versions would take too long.
  promised: ".ci/full, while .ci/release runs the newest release's version of the file",
  full: ".ci/full",
};

export const isWildcard = (pattern) => pattern.includes("*");
/** The patterns of all tiers. */
export const patternsOf = (files) => Object.values(files).flat();

/** Tests that repeat a run for every seed, disk operation or bit, or are otherwise too slow for `npm test`. */
const EXHAUSTIVE = {
  gate: [
    "src/disaster-recovery/backup/{faults,metadata,prune/{proof,prune},remote/remote}.test.ts",
    "src/kafka/share/share-window.test.ts",
    "src/disaster-recovery/standby/take-over.test.ts",
    "src/cli/{odradek/health/verify,deploy/{move-replicas,server-histories}}.test.ts",
    "src/run/deploy/plan/member-change.test.ts",
    "src/host/sim/power-loss.test.ts",
    "src/kafka/broker/{outage,repair-faults}.test.ts",
    "src/kafka/log/{cleaner/{cleaner,cleaner.property,crash},recovery/{corruption,recovery},manager/log-manager}.test.ts",
    "src/kafka/log/recovery/{overlaps,truncation-cost,zeroed-indexes}.test.ts",
    "src/kafka/{replication/fetcher-core,coordinators/group/group-core}.property.test.ts",
    "src/zookeeper/quorum/election/{simulation,election.property}.test.ts",
    "src/zookeeper/{store/store,quorum/zab/zab,server/fuzz,tree/operations}.test.ts",
  ],
  // Slow tests of limits, of reports, of rare procedures and of combinations of options.
  release: [
    "src/admin/{rebalance/plan,doctor/check-memory,health/{hung-servers,agreement}}.test.ts",
    "src/disaster-recovery/backup/{limits,age-report,round-trips,prune/snapshots}.test.ts",
    "src/cli/odradek/{failures,waits,maintenance/{rebalance,rebalance-faults}}.test.ts",
    "src/cli/{kafka/perf-tests,records/{selection,share-consume}}.test.ts",
    "src/cli/{kafka/{consumer-groups,reassign-partitions},odradek/profile}.test.ts",
    "src/cli/records/{console,formats.property,job-decoder,waits}.test.ts",
    "src/console/{monitor/monitor,views/views}.test.ts",
    "src/cli/odradek/registry/schemas.test.ts",
    "src/kafka/broker/{event-metrics,security/listener-tls}.test.ts",
    "src/run/deploy/{adopt/keep,plan/shared-hosts}.test.ts",
    "src/kafka/broker/{fuzz,overload,group-lag,security/quotas}.test.ts",
    "src/kafka/{controller/cost,log/recovery/load-cost,replication/{catch-up,response-reads}}.test.ts",
    "src/disaster-recovery/restore/{repeat,advice}.test.ts",
    "src/run/deploy/{security/stages,kraft/kraft,engine/full-stop}.test.ts",
    "src/kafka/broker/{request-bounds,producer-memory,coordinator-memory,state-growth,state-limits,limits}.test.ts",
    "src/kafka/broker/{many-topics,repair-cost,share-fetch/share-memory}.test.ts",
    "src/schemas/{readable,worker,protobuf/indexes}.test.ts",
    "src/zookeeper/server/{request-bounds,state-growth}.test.ts",
  ],
};
/** Most of their tests start a broker or a cluster. */
const INTEGRATION = [
  "src/{admin,cli,console,disaster-recovery,registry}/**/*.test.ts",
  "src/run/{deploy,local-cluster,node}/**/*.test.ts",
  "src/kafka/{broker,log/recovery}/**/*.test.ts",
];
/** It saturates the machine, so it runs alone. */
const PEAK_LOAD = "test/servers/peak-load.test.ts";

/** kcat, Apache's servers and the Java client, which Maven fetches and a JDK runs from source. */
const PEERS = ["kcat", "zookeeper", "python3-confluent-kafka", "maven", "default-jdk-headless", "unzip", "procps"];
const OTHER_CLIENTS = ["kazoo", "kafka", "snappy", "lz4", "zstandard", "xxhash", "pip"].map((one) => `python3-${one}`);
const KERBEROS = ["krb5-kdc", "krb5-admin-server", "krb5-user", "libsasl2-modules-gssapi-mit"];
const BARE_SERVERS = ["iproute2", "debootstrap", "debian-archive-keyring", "xz-utils"];
const ARM64_EMULATOR = ["qemu-user", "libc6-arm64-cross", "libstdc++6-arm64-cross"];
const CONTAINER_PACKAGES = [
  ...PEERS,
  ...BARE_SERVERS,
  ..."runc iptables nftables libdevmapper1.02.1 dnsmasq-base slirp4netns podman containernetworking-plugins".split(" "),
  ..."git python3-pip netcat-openbsd curl rclone".split(" "),
];
const CONTAINER_TOOLS = [
  "compose docker-compose",
  "go go-nocgo",
  "seaweedfs seaweedfs",
  "kubernetes kubernetes-helm kubernetes-server=1.34 kubernetes-client etcd",
];
/** At the lowest priority, a test can take many times its usual time. */
export const IN_BACKGROUND = "--testTimeout=3600000";
const SWEEP = 'node dist/sim/main.js --stop --jobs "$(nproc)"';
/** The worlds that also run with the file rules of Windows. */
export const WINDOWS_WORLDS = ["nodes", "operators", "backups"];
const FIXED_SEED = "test/runner/fixed-seed.ts";
const LINTERS = ["actionlint", "shellcheck .ci/{common,steps,run,release,soak,full} test/runner/own-network"];

/**
 * about     what it tests
 * files     its test files by tier, less those in `except`. A file that no tier names has the tier with the wildcard
 * isolated  if given, only these files get a process each, and the others share their workers, which halves their time
 * vitest    options for its files; by default they run one at a time
 * minutes   the time limit of its job in the workflows; a suite without one is a part of .ci/run, not a stage
 * root      whether .ci/full runs its files as root
 * packages  what it needs from Debian; `conda` names environments from conda-forge, and `setup` functions of .ci/common
 * commands  its steps in .ci/run (gate), in .ci/release apart from the queue, and in .ci/full after its files
 */
export const SUITES = [
  {
    name: "unit",
    about: "cores and their drivers on the simulated host, house rules, and recorded bytes",
    files: { quick: ["{src,bench,test/house,test/golden}/**/*.test.ts"] },
    except: [...INTEGRATION, ...patternsOf(EXHAUSTIVE)],
    // They use this machine or replace modules.
    isolated: [
      "src/host/{real,tls}/**/*.test.ts",
      "{src/host/sim/{world,determinism},bench/{processes,profile}}.test.ts",
      "src/kafka/{log/real-disk,log/work/record-work,network/{server,last-requests}}.test.ts",
    ],
    vitest: { setupFiles: FIXED_SEED, maxWorkers: "100%" },
  },
  {
    name: "e2e",
    about: "the built programs, with real sockets and npm's clients",
    files: { quick: ["test/e2e/**/*.test.ts"] },
    vitest: { maxWorkers: "100%" },
  },
  {
    name: "integration",
    about: "whole brokers, commands, backups and deploy, mostly on the simulated host",
    files: { gate: INTEGRATION },
    except: patternsOf(EXHAUSTIVE),
    isolated: [
      "src/run/local-cluster/**/*.test.ts",
      "src/cli/{deploy/sudo-password,io/output,server/process,odradek/{servers/init,subject}}.test.ts",
    ],
    vitest: { setupFiles: FIXED_SEED, maxWorkers: "100%" },
  },
  {
    name: "run",
    about: ".ci/run, which includes the suites unit, e2e and integration",
    minutes: 30,
    packages: [...PEERS, "git", "lz4"],
    setup: ["find_chromium", "find_node24"],
    commands: { gate: ["suite integration --tier=gate"], full: [".ci/run"] },
  },
  {
    name: "exhaustive",
    about: "faults at every disk operation or bit, fuzzers, models of the planners, and other slow unit tests",
    files: EXHAUSTIVE,
    isolated: [
      "src/run/deploy/plan/member-change.test.ts",
      "src/cli/{kafka/perf-tests,records/formats.property}.test.ts",
    ],
    vitest: { setupFiles: FIXED_SEED, maxWorkers: "100%" },
    minutes: 45,
    commands: { gate: [`suite exhaustive --tier=gate ${IN_BACKGROUND}`], release: ["suite exhaustive --tier=release"] },
  },
  {
    name: "simulation",
    about: "scripted incidents, random faults and deliberate bugs in the simulation",
    files: {
      gate: ["sim/**/*.test.ts"],
      release: [
        "sim/{cluster,ensemble}.test.ts",
        "sim/{operator,recover,moves,registry,address,full-disk,groups,outage,keep-offsets}-scenarios.test.ts",
        "sim/{admin,consumer-group,demotion,ensemble,health,share-group,standby,wide}-scenarios.test.ts",
        "sim/{hostile-requests,large-topics,missing-files-repair,zookeeper-outages,zookeeper-read-only}.test.ts",
      ],
      full: ["sim/{nodes,groups,queues,backups,windows-scenarios}.test.ts"],
    },
    isolated: ["sim/windows-scenarios.test.ts"],
    vitest: { setupFiles: FIXED_SEED, maxWorkers: "100%", testTimeout: 600_000 },
    minutes: 300,
    commands: {
      gate: [`suite simulation --tier=gate ${IN_BACKGROUND}`, "node dist/sim/main.js --seed 1"],
      release: [
        `suite simulation --tier=release ${IN_BACKGROUND}`,
        ...["nodes", "groups", "queues", "backups", "standby"].map((world) => `${SWEEP} --world ${world} --seed 2..3`),
        ...["operators", "outages", "recoveries", "twins"].map((world) => `${SWEEP} --world ${world} --sweep 4`),
        `${SWEEP} --windows`,
        "node dist/sim/main.js --mutations --scripted",
      ],
      full: [
        `${SWEEP} --seed 2..120`,
        `${SWEEP} --world operators --sweep 60`,
        ...WINDOWS_WORLDS.map((world) => `${SWEEP} --windows --world ${world} --sweep 20`),
        `${SWEEP} --world queues --sweep 200`,
        `${SWEEP} --world backup-year --sweep 4`,
        `${SWEEP} --world recoveries --sweep 100`,
        `${SWEEP} --world outages --sweep 200`,
        `${SWEEP} --world standby --sweep 100`,
        `${SWEEP} --world twins --sweep 100`,
        "node dist/sim/main.js --mutations",
      ],
    },
  },
  {
    name: "system",
    about: "odradek up, full disks, directories of earlier releases, the console in Chromium, and Prometheus",
    files: {
      gate: ["test/console/smoke.test.ts", "test/system/released-{format,secure,repairs}.test.ts"],
      release: ["test/{system,console,monitoring}/**/*.test.ts"],
      promised: ["test/console/{record-formats,topics-records-groups-transactions}.test.ts"],
    },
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
      ],
    },
  },
  {
    name: "interop",
    about: "other clients, and Apache's servers and tools beside ours and on our directories",
    files: {
      gate: ["test/interop/{kafka-protocol,mixed-smoke}.test.ts"],
      release: [
        "test/interop/{client-{matrix,formats},{consumer-protocol,share,registry,zookeeper-ensemble}-clients}.test.ts",
        "test/interop/{streams,sasl,tls,acls,quotas}.test.ts",
        "test/interop/kerberos{,-library,-rules}.test.ts",
        "test/interop/{exchanged-directories,share-storage,zookeeper-ensemble}.test.ts",
        "test/interop/{mixed-{cluster,failover},transactions-smoke}.test.ts",
      ],
      full: ["test/interop/**/*.test.ts"],
    },
    // Half of their time is spent waiting for sessions to expire.
    vitest: { maxWorkers: 2, testTimeout: 300_000 },
    minutes: 150,
    packages: [...PEERS, ...OTHER_CLIENTS, ...KERBEROS, "git", "curl"],
    conda: ["go go-nocgo"],
    setup: ["find_node24", "find_chromium"],
    commands: { gate: ["suite interop --tier=gate"] },
  },
  {
    name: "install",
    about:
      "the package, a git URL, test runners, the server tarballs, the wheels, the examples, and the workflows' files",
    files: {
      release: ["test/install/{install,tarball,wheel,tooling,shellcheck}.test.ts"],
      promised: ["test/install/examples.test.ts"],
      full: ["test/install/**/*.test.ts"],
    },
    vitest: { testTimeout: 300_000, hookTimeout: 300_000 },
    minutes: 60,
    packages: [...PEERS, "git", "xz-utils", "python3-pip", "python3-venv", ...ARM64_EMULATOR],
    // The example needs Go 1.21, which Debian 12 lacks.
    conda: ["go go-nocgo", "linters actionlint shellcheck"],
    commands: { release: LINTERS, full: LINTERS },
  },
  {
    name: "platforms",
    about: "the packed package under Wine, with musl and on emulated arm64",
    files: { release: ["test/platforms/**/*.test.ts"] },
    vitest: { testTimeout: 1_800_000 },
    minutes: 60,
    root: true,
    packages: [..."wine wine64 binutils python3-pip unzip debian-archive-keyring".split(" "), ...ARM64_EMULATOR],
  },
  {
    name: "nemesis",
    about: "real processes under faults, and the same histories on our brokers and on Apache's",
    files: { release: ["test/{nemesis,twins}/**/*.test.ts"] },
    vitest: { testTimeout: 600_000, maxConcurrency: 2 },
    minutes: 120,
    root: true,
    packages: [...PEERS, "iproute2", "e2fsprogs", "nftables", "python3-pip"],
  },
  {
    name: "servers",
    about: "the guide and odradek deploy on bare servers, from upgrades to the way to Kafka 4",
    files: {
      release: ["test/servers/{guide,deploy-{upgrade,adopt,engine},disaster,sites}.test.ts", PEAK_LOAD],
      full: ["test/servers/**/*.test.ts"],
    },
    vitest: { testTimeout: 900_000, hookTimeout: 600_000 },
    minutes: 240,
    root: true,
    packages: [
      ...PEERS,
      ...OTHER_CLIENTS,
      ...KERBEROS,
      ...BARE_SERVERS,
      "git",
      "curl",
      "python3-venv",
      "systemd-container",
      "openssh-client",
      "rclone",
      "gcc",
      "libpam0g-dev",
    ],
    conda: ["seaweedfs seaweedfs"],
    setup: ["find_node24", "find_cargo"],
    commands: { release: [`suite_as_root servers ${PEAK_LOAD}`] },
  },
  {
    name: "containers",
    about: "the image under Docker and Podman, compose files, Testcontainers, and the Helm chart",
    files: { release: ["test/containers/**/*.test.ts"], promised: ["test/containers/chart-backup.test.ts"] },
    vitest: { testTimeout: 180_000, hookTimeout: 600_000 },
    minutes: 90,
    root: true,
    packages: CONTAINER_PACKAGES,
    conda: CONTAINER_TOOLS,
    setup: ["unpack_docker", "find_node24"],
  },
  {
    name: "promise",
    about: "the black-box tests of earlier releases, unchanged, on today's build",
    files: { release: ["test/promise/**/*.test.ts"] },
    // Each test runs a whole file, and may build the image first.
    vitest: { testTimeout: 3_600_000 },
    minutes: 180,
    root: true,
    packages: [
      ...CONTAINER_PACKAGES,
      ..."e2fsprogs btrfs-progs python3-venv jq".split(" "),
      "nginx",
      ..."buildah podman-compose golang-github-containernetworking-plugin-dnsname".split(" "),
    ],
    conda: CONTAINER_TOOLS,
    setup: ["find_chromium", "unpack_prometheus", "unpack_docker", "find_node24"],
  },
  {
    name: "node24",
    about: "unit tests, clusters, the package and equal simulation hashes on Node.js 24",
    minutes: 60,
    packages: ["git"],
    setup: ["find_node24"],
    commands: {
      gate: ["on_node24 suite unit src/kafka/records/decoders.test.ts", "on_node24 suite e2e test/e2e/kafkajs.test.ts"],
      release: [
        "on_node24 suite unit src/host/{real,tls} src/kafka/{records,network}",
        "on_node24 suite e2e test/e2e/{start-cluster,bundle}.test.ts",
        "compare_hashes 1 nodes outages",
      ],
      full: [
        "on_node24 suite unit integration src/{host,lib,codec,cli,run/{node,local-cluster}} src/kafka/{records,protocol,client}",
        "on_node24 suite e2e test/e2e/{start-cluster,bundle}.test.ts",
        "on_node24 suite install test/install/{tooling,install}.test.ts",
        "compare_hashes 5 nodes cluster groups ensemble operators outages twins",
      ],
    },
  },
];

/** The vitest projects of a suite. */
export function projectsOf({ name, files, except = [], isolated, vitest }) {
  if (files === undefined) return [];
  // Longer than the 30 s that a single wait may take, so that a failure names the condition that was awaited.
  const project = {
    name,
    include: patternsOf(files),
    exclude: except,
    testTimeout: 60_000,
    hookTimeout: 90_000,
    maxWorkers: 1,
  };
  if (isolated === undefined) return [{ ...project, ...vitest }];
  return [
    { ...project, ...vitest, exclude: [...except, ...isolated], isolate: false, restoreMocks: true },
    { ...project, ...vitest, name: `${name}-isolated`, include: isolated },
  ];
}

/** Whether the suite has a part in the queue of .ci/release, which is for tests of real processes. */
export function isQueued({ files }) {
  return files?.release?.every((pattern) => pattern.startsWith("test/")) ?? false;
}

/** That part of a suite. */
export function queuedPart(suite) {
  const { release, promised = [], full = [] } = suite.files;
  const namedAsFull = full.filter((pattern) => !isWildcard(pattern));
  return { ...suite, files: { release }, except: [...promised, ...namedAsFull, PEAK_LOAD] };
}

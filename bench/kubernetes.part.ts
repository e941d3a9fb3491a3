/** Apply to Running against a bare StatefulSet, and the cost of unchanged resources. Prints the results as JSON. */
import { MongoClient } from 'mongodb';
import { auditedWrites } from '../test/support/kubernetes/cluster.ts';
import { Installation, mongodb } from '../test/support/kubernetes/installation.ts';
import { setting } from '../test/support/kubernetes/kubectl.ts';
import { startVault, type TestVault } from '../test/support/kubernetes/vault.ts';
import { VERSION } from './build.part.ts';
import { type BenchResult, compared, load, measured, median, none, round, say, sleep, until } from './lib.ts';

const ROUNDS = Number(process.env['BELAY_BENCH_ROUNDS'] ?? 3);
const SECONDS = Number(process.env['BELAY_BENCH_SECONDS'] ?? 60);
const RESOURCES = Math.ceil(200 * Number(process.env['BELAY_BENCH_SCALE'] ?? 1));

const bareManifests = (name: string): string => `
apiVersion: v1
kind: Service
metadata: {name: ${name}}
spec: {clusterIP: None, publishNotReadyAddresses: true, selector: {app: ${name}}, ports: [{port: 27017}]}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: ${name}}
spec:
  serviceName: ${name}
  replicas: 3
  podManagementPolicy: Parallel
  selector: {matchLabels: {app: ${name}}}
  template:
    metadata: {labels: {app: ${name}}}
    spec:
      securityContext: {fsGroup: 2000}
      terminationGracePeriodSeconds: 1
      containers:
        - name: mongod
          image: ${setting('BELAY_TEST_IMAGE')}
          command: [/opt/mongodb/${VERSION}/bin/mongod, --replSet=${name}, --dbpath=/data, --bind_ip_all]
          resources: {requests: {cpu: 20m}}
          readinessProbe: {tcpSocket: {port: 27017}, periodSeconds: 1}
          volumeMounts: [{name: data, mountPath: /data}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
`;

async function startBare(belay: Installation, name: string): Promise<void> {
  await belay.apply(bareManifests(name));
  await belay.kubectl('rollout', 'status', `statefulset/${name}`, '--timeout=5m');
  const members = [0, 1, 2].map((_id) => ({
    _id,
    host: `${name}-${_id}.${name}.${belay.namespace}.svc.cluster.local:27017`,
  }));
  const client = new MongoClient(`mongodb://${members[0]?.host}`, { directConnection: true });
  const admin = client.db('admin');
  try {
    // Fails until the last pod's DNS name exists.
    const initiate = () =>
      admin.command({ replSetInitiate: { _id: name, members } }).then(Boolean, () => false);
    await until('replSetInitiate', initiate, 120_000, 200);
    const healthy = async (): Promise<boolean> => {
      const status = await admin.command({ replSetGetStatus: 1 });
      return (
        status['members']
          .map(({ state }: { state: number }) => state)
          .sort()
          .join() === '1,2,2'
      );
    };
    await until('a primary and two secondaries', healthy, 120_000, 100);
  } finally {
    await client.close();
  }
}

async function startManaged(belay: Installation, name: string): Promise<void> {
  await belay.apply(mongodb(name, { version: VERSION }));
  await belay.phase(`mdb/${name}`, 'Running');
}

async function startup(belay: Installation): Promise<BenchResult> {
  const time = async (start: typeof startBare, kind: string, name: string): Promise<number> => {
    const began = performance.now();
    await start(belay, name);
    const seconds = round((performance.now() - began) / 1_000);
    say(`${name}: ${seconds} s`);
    await belay.kubectl('delete', kind, name, '--timeout=5m');
    await belay.kubectl('wait', '--for=delete', '--timeout=5m', ...[0, 1, 2].map((i) => `pod/${name}-${i}`));
    return seconds;
  };
  const [managed, bare]: [number[], number[]] = [[], []];
  for (let index = 0; index < ROUNDS; index++) {
    bare.push(await time(startBare, 'statefulset', `bare${index}`));
    managed.push(await time(startManaged, 'mdb', `managed${index}`));
  }
  return compared('kubernetes: apply to Running of three members', median(managed), 's', median(bare), {
    ratioAtMost: 0.7,
    detail: { managed, bare, load: load() },
  });
}

async function useVault(belay: Installation, vault: TestVault): Promise<void> {
  await vault.addRole();
  await vault.put(`operator/${belay.namespace}/belay-credentials`, await belay.secret('belay-credentials'));
  await belay.kubectl('create', 'secret', 'generic', 'vault-tls', `--from-literal=ca.crt=${vault.ca}`);
  const vaultSecretBackend = { enabled: true, address: vault.address, tlsSecretRef: 'vault-tls' };
  await belay.upgrade({ operator: { vaultSecretBackend } });
}

/** Each resource has its own agent key, which can be read once in 10 seconds. */
function vaultLoad(requests: readonly string[], seconds: number): readonly BenchResult[] {
  const reads = requests.filter((request) => request.startsWith('read '));
  const writes = requests.filter((request) => /^(?!read )\w+ secret\//.test(request));
  const detail = { seconds: round(seconds), logins: requests.length - reads.length - writes.length };
  return [
    none(`kubernetes: writes to Vault for ${RESOURCES} unchanged resources`, writes.length, {}),
    measured('kubernetes: reads from Vault', reads.length / seconds, 'per s', {
      below: (RESOURCES + 1) / 10,
      detail,
    }),
  ];
}

async function unchanged(belay: Installation, vault?: TestVault): Promise<readonly BenchResult[]> {
  const inOperator = (script: string) =>
    belay.kubectl('exec', 'deployment/belay-operator', '--', 'sh', '-c', script);
  const sum = (text: string): number =>
    (text.match(/(?<=\s)\d+/g) ?? []).reduce((total, n) => total + Number(n), 0);
  const peakMebibytes = async () =>
    sum(await inOperator('grep -hs VmHWM /proc/*/status | sort -nk2 | tail -1')) / 1_024;
  const reconciles = async () =>
    sum(
      await inOperator(
        'wget -qO- 127.0.0.1:8080/metrics | sed -n /^belay_operator_reconcile_duration_seconds_count/p',
      ),
    );
  const writes = () =>
    auditedWrites(`system:serviceaccount:${belay.namespace}:belay-operator`).filter(
      (write) => write.objectRef?.resource !== 'leases',
    );

  const podSpec = { podTemplate: { spec: { schedulingGates: [{ name: 'belay.dev/benchmark' }] } } };
  await belay.apply(
    ...Array.from({ length: RESOURCES }, (_, i) => mongodb(`idle${i}`, { persistent: false, podSpec })),
  );
  const created = async () => (await belay.kubectl('get', 'pods')).match(/^idle/gm)?.length === 3 * RESOURCES;
  await until('all pods to exist', created, 600_000, 5_000);
  say(`${RESOURCES} resources applied`);
  // The last write of a creation, which can follow up to two minutes later.
  const recorded = async () =>
    (await belay.kubectl('get', 'secrets')).match(/^idle\d+-recovery-record/gm)?.length === RESOURCES;
  await until('all recovery records', recorded, 300_000, 5_000);
  // The pods never start, so each status changes once more after five minutes.
  const reasons = 'jsonpath={.items[*].status.conditions[?(@.type=="Blocked")].reason}';
  const stalled = async () =>
    (await belay.kubectl('get', 'mdb', '-o', reasons)).match(/Stalled/g)?.length === RESOURCES;
  await until('all resources to be Stalled', stalled, 600_000, 15_000);
  await sleep(45_000);

  const [before, firstPeak] = [writes().length, await peakMebibytes()];
  const [requested, began] = [vault?.requests().length, performance.now()];
  // A new operator reconciles every resource and remembers nothing.
  await belay.kubectl('delete', 'pods', '--selector=app.kubernetes.io/component=operator');
  await belay.kubectl('rollout', 'status', 'deployment/belay-operator', '--timeout=5m');
  await until(
    'every resource to be reconciled',
    async () => (await reconciles()) >= RESOURCES,
    300_000,
    2_000,
  );
  await sleep(SECONDS * 1_000);
  const extra = writes().slice(before);
  return [
    none(`kubernetes: writes for ${RESOURCES} unchanged resources`, extra.length, {
      writesToCreate: before,
      reconciles: await reconciles(),
      examples: extra.slice(0, 5).map(({ verb, requestURI }) => `${verb} ${requestURI}`),
    }),
    measured('kubernetes: peak memory of the operator', Math.max(firstPeak, await peakMebibytes()), 'MiB', {
      below: 300,
    }),
    ...(vault ? vaultLoad(vault.requests().slice(requested), (performance.now() - began) / 1_000) : []),
  ];
}

const belay = await Installation.create('bench');
let vault: TestVault | undefined;
try {
  if (process.env['BELAY_BENCH_VAULT']) {
    vault = await startVault(belay.namespace);
    await useVault(belay, vault);
  }
  const results = [
    ...(ROUNDS > 0 ? [await startup(belay)] : []),
    ...(RESOURCES > 0 ? await unchanged(belay, vault) : []),
  ];
  console.log(JSON.stringify(results));
} finally {
  await vault?.close();
  await belay.remove();
}

/** Whatever admission accepts can be planned, rendered and given certificates. BELAY_SEEDS sets the number of documents. */

import { X509Certificate } from 'node:crypto';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { parse } from 'yaml';
import { renderConfig } from '../src/agent/core/config/render.ts';
import { servicePaths } from '../src/agent/core/layout.ts';
import { BelayError } from '../src/base/error.ts';
import { makeRng, type Rng } from '../src/base/rng.ts';
import { decodeGoalConfig, encodeGoalConfig } from '../src/channel/protocol.ts';
import type { StoredObject } from '../src/engine/store.ts';
import { findKind, KINDS } from '../src/model/index.ts';
import { nestConfig } from '../src/model/mongodb/managedKeys.ts';
import { isDnsName } from '../src/model/schema/network.ts';
import type { Loose } from '../src/model/schema/paths.ts';
import { schemaAt } from '../src/model/schema/shapes.ts';
import { Credentials } from '../src/mongodb/effects/core/credentials.ts';
import { configInputs } from '../src/mongodb/plan/core/configInputs.ts';
import type { Desired, MemberState, State } from '../src/mongodb/plan/core/types.ts';
import { type DetailedPreview, detailedPreview } from '../src/mongodb/plan/preview/preview.ts';
import { desiredFrom } from '../src/mongodb/plan/spec/desired.ts';
import { openCertificateAuthority } from '../src/security/ca.ts';
import { planDocument } from '../src/server/features/preview/planning.ts';
import { admit } from '../src/server/objects/admission.ts';
import { applyDocument } from '../src/server/objects/objects.ts';
import { sceneOf } from '../src/server/objects/scene.ts';
import { singleCa } from './support/effects/singleCa.ts';
import { inspectCertificate } from './support/inspectCertificate.ts';
import { sample, VERSIONS } from './support/model/generate.ts';
import { type ApiRig, makeApi, orders } from './support/server/rig.ts';

const SEEDS = Array.from({ length: Number(process.env['BELAY_SEEDS'] ?? 32) }, (_, seed) => seed);
const SHARDED = {
  type: 'ShardedCluster',
  shardCount: 2,
  mongodsPerShardCount: 1,
  configServerCount: 3,
  mongosCount: 2,
};
const NAMES = ['a', '7', 'a.b', 'orders', 'x'.repeat(50), 'x'.repeat(63)];

let api: ApiRig;
let credentials: Credentials;
let databases = 0;

beforeAll(async () => {
  api = await makeApi();
  for (const { facts } of api.fleet.hosts())
    Object.assign(facts, { executables: { mongod: VERSIONS, mongos: VERSIONS } });
  const { secrets } = api.control;
  credentials = new Credentials(
    secrets,
    singleCa(await openCertificateAuthority(secrets, api.clock, { organization: 'Belay' })),
  );
});
afterAll(() => api?.close());

/** Most documents wait for hosts, Secrets, addresses or a cutover that the test lacks. Without these fields, their plans go on. */
const EXTERNAL = new Set([
  'placement',
  'exposure',
  'migration',
  'certsSecretPrefix',
  'ca',
  'size',
  'paused',
  'suspend',
]);
const selfContained = (document: Loose): Loose =>
  JSON.parse(JSON.stringify(document, (key, value) => (EXTERNAL.has(key) ? undefined : value)));

const dryRun = (document: Loose) => applyDocument(api.deps, document, 'default', { dryRun: true, by: null });

/** Makes random changes, and keeps those that admission accepts. Any error other than a refusal fails the test. */
async function grow(
  rng: Rng,
  start: Loose,
  changes: number,
  current: StoredObject | null = null,
): Promise<Loose> {
  const schema = schemaAt(findKind(String(start['kind']))!.schema, ['spec'])!;
  let document = start;
  for (let left = changes; left > 0; left--) {
    const renames = current === null && left % 20 === 0;
    const next = {
      ...document,
      ...(renames
        ? { metadata: { name: rng.pick(NAMES) } }
        : { spec: sample(rng, schema, document['spec']) }),
    };
    try {
      if (current !== null) admit(next, current, api.clock.now());
      await dryRun(next);
      document = next;
    } catch (cause) {
      if (!(cause instanceof BelayError && cause.code === 'Invalid'))
        throw new Error(JSON.stringify(next), { cause });
    }
  }
  return document;
}

async function checkMember(desired: Desired, state: State, member: MemberState): Promise<X509Certificate> {
  const { uid } = state;
  await credentials.ensure(uid);
  const issue = () => credentials.certificate(desired, uid, member, api.clock.now());
  const { pem, caPem, given } = await issue();
  // A certificate that does not satisfy its own request would be reissued forever.
  expect((await issue()).given).toEqual(given);
  const { dnsNames } = inspectCertificate(pem.reveal());
  expect(dnsNames.map((name) => name.toLowerCase())).toEqual(
    expect.arrayContaining(desired.certificateDomains.map((name) => name.toLowerCase())),
  );
  expect(dnsNames.filter((name) => !isDnsName(name.replace(/^\*\./, '').toLowerCase()))).toEqual([]);

  const sent = encodeGoalConfig({
    ...configInputs(state, desired, { ...member, port: member.port ?? 27_017 }, 1),
    certificatesOnline: false,
    caPem,
    certificatePem: pem,
    keyFile: await credentials.keyFile(uid),
    monitor: await credentials.login(uid),
    nextMonitor: null,
  });
  const received = decodeGoalConfig(JSON.parse(JSON.stringify(sent)));
  const config = parse(renderConfig(received, servicePaths('/service'), '/data'));
  expect(config).toMatchObject(nestConfig(received.userConfig));
  expect(config.net.port).toBeLessThanOrEqual(65_535);
  expect(config.storage?.wiredTiger?.engineConfig?.cacheSizeGB ?? 1).toBeLessThanOrEqual(10_000);
  return new X509Certificate(pem.reveal());
}

/** Plans a new database, or a change to the result of an earlier plan, and checks the last member of each role. */
async function check(document: Loose, before?: DetailedPreview) {
  const admitted = (await dryRun(document)).object as StoredObject<'MongoDB'>;
  const metadata = {
    ...admitted.metadata,
    uid: before?.state.uid ?? `uid-${databases++}`,
    generation: before ? 2 : 1,
  };
  const object = { ...admitted, metadata };
  const desired = desiredFrom(object);
  const { observed, state } = before ?? (await sceneOf(api.deps, object));
  const plan = detailedPreview(observed, desired, state, api.clock.now());
  expect(plan.converges || plan.refusals.length + plan.waits.length > 0, 'converges, or says why not').toBe(
    true,
  );
  const certificates: X509Certificate[] = [];
  for (const member of new Map(plan.state.members.map((one) => [one.role, one])).values())
    certificates.push(await checkMember(desired, plan.state, member));
  return { object, plan, certificates };
}

test('generated databases, and changes to them, are planned, rendered and given certificates', async () => {
  const failures: string[] = [];
  let created = 0;
  for (const seed of SEEDS) {
    const rng = makeRng(seed);
    const spec = rng.pick([{ type: 'Standalone' }, { type: 'ReplicaSet', members: 3 }, SHARDED]);
    let document = await grow(rng, { ...orders(), spec }, 40);
    try {
      await planDocument(api.deps, await dryRun(document), null);
      await check(document);
      document = selfContained(document);
      const { object, plan } = await check(document);
      if (!plan.converges) continue;
      created++;
      document = selfContained(await grow(rng, document, 20, object));
      await check(document, plan);
    } catch (failure) {
      failures.push(`seed ${seed}: ${failure} in ${JSON.stringify(document)}`);
    }
  }
  expect(failures).toEqual([]);
  expect(created).toBeGreaterThan(SEEDS.length / 2);
}, 600_000);

test('generated documents of the other kinds are refused or planned', async () => {
  const planned = new Set<string>();
  for (const { kind } of KINDS.filter((info) => info.kind !== 'MongoDB'))
    for (const seed of SEEDS.slice(0, SEEDS.length / 8)) {
      if (schemaAt(findKind(kind)!.schema, ['spec']) === undefined) continue;
      const document = await grow(makeRng(seed), { ...orders(), kind, spec: undefined }, 40);
      if (document['spec'] === undefined) continue;
      expect(await planDocument(api.deps, await dryRun(document), null)).toMatchObject({
        kind,
        converges: true,
      });
      planned.add(kind);
    }
  expect([...planned]).toEqual(expect.arrayContaining(['MongoDBUser', 'BackupStorage', 'Backup', 'Host']));
});

test('a wildcard domain is in the certificate', async () => {
  const { certificates } = await check(
    orders({ security: { tls: { additionalCertificateDomains: ['*.shop.test'] } } }),
  );
  expect(certificates[0]?.checkHost('any.shop.test')).toBe('*.shop.test');
});

test('a change with too many steps to show has the start of a plan', async () => {
  const spec = { ...SHARDED, shardCount: 16, mongodsPerShardCount: 3 };
  const { plan } = await check({ ...orders(), spec });
  const { waits } = (
    await check({ ...orders(), spec: { ...spec, security: { tls: { mode: 'disabled' } } } }, plan)
  ).plan;
  expect(waits).toMatchObject([{ on: 'PlanTruncated' }]);
});

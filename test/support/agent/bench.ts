/** A host with an agent, a control plane's end of the channel and real mongod, on real sockets. */

import { createServer, type Server } from 'node:https';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { expect, vi } from 'vitest';
import { type RunningAgent, runAgent } from '../../../src/agent/agent.ts';
import { openLayout } from '../../../src/agent/core/layout.ts';
import { asBelayError } from '../../../src/base/error.ts';
import type { Log } from '../../../src/base/log.ts';
import { secret } from '../../../src/base/secret.ts';
import type { HostOperation, Precondition } from '../../../src/channel/agents.ts';
import { AgentServer, caFingerprint, createJoinHandler } from '../../../src/channel/index.ts';
import { systemClock } from '../../../src/engine/systemClock.ts';
import { pbmInstaller } from '../../../src/install/pbm/installer.ts';
import { resticInstaller } from '../../../src/install/restic.ts';
import type { MemberFacts, OperationFacts, OwnerMarker } from '../../../src/protocol/facts.ts';
import type {
  CommandOutcome,
  Login,
  MemberCommand,
  MemberGoalConfig,
  ServiceSpec,
} from '../../../src/protocol/goalConfig.ts';
import { findByConfig } from '../../../src/system/procfs.ts';
import { quiet } from '../channel/facts.ts';
import { makeTestCa, type TestCa } from '../channel/pki.ts';
import { freePort } from '../engine/freePort.ts';
import { MONGODB_8, MONGODB_DIR } from '../mongodb.ts';
import { type Scratch, scratch } from './scratch.ts';

export const BIN_DIR = join(MONGODB_DIR, MONGODB_8, 'bin');
export const FENCE = { lease: 'p0', epoch: 1 };
export const PASSWORDS = { userAdmin: 'ua/p@ss:%', clusterMonitor: 'cm"pass\'$' };
export const login = (user: keyof typeof PASSWORDS): Login => ({
  user,
  db: 'admin',
  password: secret(PASSWORDS[user]),
});

export interface Bench {
  readonly box: Scratch;
  readonly agents: AgentServer;
  readonly ca: TestCa;
  readonly dataDir: string;
  /** The settings of an agent in another process. */
  readonly url: string;
  agent: RunningAgent;
  /** Restarts the agent after it has ended. Later reports come from the new process. */
  startAgent(): Promise<void>;
  operate(operation: HostOperation): Promise<Readonly<Record<string, string | number>>>;
  close(): Promise<void>;
}

/** One host called `host-a` with `localhost` as its address. */
export async function openBench(
  options: { readonly binDir?: string; readonly log?: Log } = {},
): Promise<Bench> {
  const box = scratch();
  const ca = await makeTestCa();
  const { keyPem, certificatePem } = await ca.issue('control');
  const join_ = createJoinHandler({
    redeem: async () => {},
    sign: async (_host, csrPem) => ({ certificatePem: await ca.sign(csrPem) }),
    caPem: () => ca.caPem,
    urls: () => [],
  });
  const tls = {
    key: keyPem,
    cert: certificatePem,
    ca: ca.caPem,
    requestCert: true,
    rejectUnauthorized: false,
  };
  const https = createServer(tls, async (request, response) => {
    if (request.url === '/agent/v1/ca') {
      response.end(ca.caPem);
      return;
    }
    let body = '';
    for await (const chunk of request) body += chunk;
    try {
      response.end(JSON.stringify(await join_(JSON.parse(body))));
    } catch (failure) {
      response.writeHead(403).end(JSON.stringify({ code: asBelayError(failure).code }));
    }
  });
  const agents = new AgentServer({ verifyHost: (peer) => peer.commonName, clock: systemClock, log: quiet });
  agents.attachTo(https);
  await new Promise<void>((resolve) => https.listen(0, '127.0.0.1', resolve));
  const url = `https://localhost:${(https.address() as AddressInfo).port}`;
  const dataDir = join(box.path, 'data');
  const start = (): Promise<RunningAgent> =>
    runAgent({
      dataDir,
      name: 'host-a',
      address: 'localhost',
      urls: [url],
      joinToken: secret('belay_join_x'),
      caFingerprint: caFingerprint(ca.caPem),
      binDir: options.binDir ?? BIN_DIR,
      backupInstallers: {
        pbm: pbmInstaller({ installSources: 'none' }, process.env),
        restic: resticInstaller({ installSources: 'none' }, process.env),
      },
      log: options.log ?? quiet,
    });
  const bench: Bench = {
    box,
    agents,
    ca,
    dataDir,
    url,
    agent: await start(),
    startAgent: async () => {
      const connected = (): boolean => agents.host('host-a')?.connected === true;
      await until(() => expect(connected()).toBe(false));
      bench.agent = await start();
      await until(() => expect(connected()).toBe(true));
    },
    operate: (operation) => operate(agents, operation),
    close: () => close(bench, https),
  };
  return bench;
}

async function operate(
  agents: AgentServer,
  operation: HostOperation,
): Promise<Readonly<Record<string, string | number>>> {
  await until(() => expect(agents.host('host-a')?.connected).toBe(true));
  await agents.startOperation('host-a', operation, FENCE);
  let facts: OperationFacts = { kind: 'unknown' };
  await until(async () => {
    facts = await agents.operation('host-a', operation.id);
    expect(facts.kind).not.toBe('running');
  });
  expect(facts, JSON.stringify(facts)).toMatchObject({ kind: 'succeeded' });
  return (facts as OperationFacts as Extract<OperationFacts, { kind: 'succeeded' }>).result;
}

async function close(bench: Bench, https: Server): Promise<void> {
  await bench.agent.close().catch(() => {});
  const layout = openLayout(bench.dataDir);
  const { readdirSync } = await import('node:fs');
  const configs = new Set(readdirSync(layout.services).map((id) => layout.service(id).config));
  for (const { pid } of findByConfig(configs).values()) process.kill(pid, 'SIGKILL');
  await bench.agents.close();
  https.closeAllConnections();
  await new Promise((resolve) => https.close(resolve));
  bench.box.remove();
}

export const until = (check: () => unknown): Promise<unknown> =>
  vi.waitFor(check, { timeout: 90_000, interval: 20 });

// ── one member ─────────────────────────────────────────────────────────────────────────────────────────────────────

export interface TestMember {
  readonly serviceId: string;
  readonly volumeId: string;
  readonly port: number;
  readonly goalConfig: MemberGoalConfig;
  facts(): MemberFacts | null;
  publish(change: Partial<MemberGoalConfig>, precondition?: Precondition): Promise<void>;
  run(command: MemberCommand): Promise<CommandOutcome>;
}

export const ownerOf = (member: string): OwnerMarker => ({
  installation: 'i1',
  clusterUid: 'uid-1',
  member,
  hostname: member,
  proof: `proof of ${member}`,
});

export const specOf = (member: string, port: number): ServiceSpec => ({
  hostname: member,
  address: 'localhost',
  port,
  portFixed: true,
  owner: ownerOf(member),
  product: 'mongod',
  environment: {},
  volume: { sizeBytes: null, id: null },
  resources: { cpus: null, memoryBytes: null },
  version: MONGODB_8,
});

/** Imports and deploys a member; it has no config yet. */
export async function makeMember(
  bench: Bench,
  member: string,
  change: Partial<MemberGoalConfig> = {},
): Promise<TestMember> {
  const spec = specOf(member, await freePort());
  const made = await bench.operate({ kind: 'import', id: `import ${member}`, spec });
  const [serviceId, volumeId] = [String(made['serviceId']), String(made['volumeId'])];
  await bench.operate({ kind: 'deploy', id: `deploy ${member}`, serviceId, spec });
  const leaf = await bench.ca.issue(member, ['localhost', member, '127.0.0.1']);
  const goalConfig: MemberGoalConfig = {
    configVersion: 1,
    restartToken: null,
    certificatesOnline: false,
    nextMonitor: null,
    clusterUid: 'uid-1',
    cluster: 'default/orders',
    member,
    replicaSet: 'orders',
    role: 'replicaSet',
    product: 'mongod',
    version: spec.version,
    run: 'running',
    hostname: member,
    port: spec.port,
    bindIp: [],
    tlsMode: 'requireTLS',
    cacheGb: 0.25,
    userConfig: { setParameter: { shutdownTimeoutMillisForSignaledShutdown: 100 } },
    limits: { memoryBytes: null, cpus: null },
    caPem: bench.ca.caPem,
    certificatePem: secret(leaf.keyPem + leaf.certificatePem),
    keyFile: secret('dGhlIGtleSBvZiB0aGUgY2x1c3Rlcg=='),
    monitor: login('clusterMonitor'),
    hash: 'h1',
    ...change,
  };
  let step = 0;
  const ref = { host: 'host-a', serviceId };
  return {
    serviceId,
    volumeId,
    port: spec.port,
    goalConfig,
    facts: () => bench.agents.member(ref)?.facts ?? null,
    publish: (more, precondition) =>
      bench.agents.publish(ref, { ...goalConfig, ...more }, FENCE, precondition),
    run: (command) =>
      bench.agents.run(ref, command, { timeoutMillis: 60_000, stepId: `${member} ${step++}`, fence: FENCE }),
  };
}

export const configOf = (...members: readonly TestMember[]) => ({
  _id: 'orders',
  version: 1,
  members: members.map((member, index) => ({
    _id: index,
    host: `localhost:${member.port}`,
    priority: index === 0 ? 2 : 1,
    votes: 1 as const,
  })),
});

/** The steps that a reconcile runs on a new set. */
export const systemUsers = (): Extract<MemberCommand, { kind: 'reconcileUsers' }> => ({
  kind: 'reconcileUsers',
  as: login('userAdmin'),
  roles: [
    {
      role: 'explainRole',
      db: 'admin',
      privileges: [{ resource: { db: '', collection: '' }, actions: ['listCollections', 'collStats'] }],
      roles: [],
    },
  ],
  users: [
    {
      user: 'userAdmin',
      db: 'admin',
      password: secret(PASSWORDS.userAdmin),
      roles: [{ role: 'userAdminAnyDatabase', db: 'admin' }],
    },
    {
      user: 'clusterMonitor',
      db: 'admin',
      password: secret(PASSWORDS.clusterMonitor),
      roles: [
        { role: 'clusterMonitor', db: 'admin' },
        { role: 'explainRole', db: 'admin' },
        { role: 'read', db: 'local' },
      ],
    },
  ],
  drop: [],
});

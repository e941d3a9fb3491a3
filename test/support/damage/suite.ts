/** Generated damage on real MongoDB and PBM. Each case recovers by following the status, is damaged again, and is deleted. */
import { globSync, mkdirSync } from 'node:fs';
import path from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { makeRng } from '../../../src/base/rng.ts';
import type { Host } from '../../../src/model/kinds/host.ts';
import { Backups, documentOf, untilStatus } from '../backups.ts';
import { Database } from '../database.ts';
import { crashControlPlane, processesOn, storedOn } from '../hosts.ts';
import { MONGODB } from '../mongodb.ts';
import { pbmEnvironment } from '../pbm.ts';
import { PBM_SCHEDULES } from '../pbmSchedules.ts';
import { restoreDocument } from '../restores.ts';
import { Stack } from '../stack.ts';
import { Administrator } from './administrator.ts';
import { type Damage, type DamageCase, describeCase, drawDamageCase, victimsOf } from './cases.ts';
import { expireCertificates } from './expiry.ts';
import { Site } from './site.ts';

const DESTRUCTIVE: readonly Damage['kind'][] = ['hostLost', 'volumeWiped', 'volumeCorrupt'];
const BATCH = 200;

const includes = ({ damages }: DamageCase, kind: Damage['kind']): boolean =>
  damages.some((damage) => damage.kind === kind);

const hit = (
  { damages }: DamageCase,
  kinds: readonly Damage['kind'][],
  hosts: readonly string[],
): string[] => [
  ...new Set(
    damages.filter(({ kind }) => kinds.includes(kind)).flatMap((damage) => victimsOf(damage, hosts)),
  ),
];

const POSITIONS = ['first', 'second', 'third'];

/** PBM slows a case down, so it runs only where it takes part. */
const needsBackup = (damageCase: DamageCase): boolean =>
  ['backup', 'restore'].includes(damageCase.during) ||
  hit(damageCase, DESTRUCTIVE, POSITIONS).length === POSITIONS.length;

/** Only the replica set to be damaged has three members. Every process gets its own host. */
async function create(site: Site, damageCase: DamageCase): Promise<Database> {
  const { sharded, component } = damageCase;
  await site.addHosts(sharded ? 5 : 3);
  const folder = path.join(site.stack.dir, 'backups');
  mkdirSync(folder);
  await site.stack.apply(documentOf('BackupStorage', 'disk', { type: 'Filesystem', path: folder }));
  const cluster = {
    type: 'ShardedCluster',
    shardCount: 1,
    mongodsPerShardCount: component === 'shard' ? 3 : 1,
    configServerCount: component === 'config' ? 3 : 1,
    mongosCount: 1,
    maintenance: { interruption: 'Allowed' },
  };
  const topology = sharded ? cluster : { type: 'ReplicaSet', members: 3 };
  return Database.create(site.stack, 'shop', {
    ...topology,
    version: MONGODB,
    ...(needsBackup(damageCase) && { backup: { storage: 'disk', schedules: PBM_SCHEDULES } }),
  });
}

const write = (db: Database, batch: string, w: number | 'majority'): Promise<unknown> =>
  db.withClient((client) =>
    client
      .db('shop')
      .collection('orders')
      .insertMany(
        Array.from({ length: BATCH }, (_, n) => ({ batch, n })),
        { writeConcern: { w } },
      ),
  );

const count = (db: Database, batch: string): Promise<number> =>
  db.withClient((client) => client.db('shop').collection('orders').countDocuments({ batch }));

async function startActivity(
  db: Database,
  { during, progress, sharded, component }: DamageCase,
): Promise<void> {
  if (during === 'idle') return;
  if (during === 'rollout') {
    const change = { additionalMongodConfig: { net: { maxIncomingConnections: 5000 } } };
    await db.apply(sharded ? { [component === 'shard' ? 'shard' : 'configSrv']: change } : change);
    await db.member({ stage: 'reloading' });
  }
  if (during === 'backup') await new Backups(db).start('second');
  if (during === 'restore') {
    await db.stack.apply(restoreDocument(db, 'interrupted', { backup: 'first' }));
    await untilStatus<{ state?: string }>(
      db.stack,
      'restores',
      'interrupted',
      ({ state }) => state === 'Running',
    );
  }
  await setTimeout(progress * (during === 'backup' ? 2_000 : 12_000));
}

/** Returns the hosts of the damaged replica set. */
async function inflict(site: Site, db: Database, damageCase: DamageCase): Promise<readonly string[]> {
  const { seed, sharded, component, damages } = damageCase;
  const rng = makeRng(seed).fork('variants');
  const hosts = (await db.members(sharded ? { role: component } : {})).map(({ hostName }) => hostName ?? '');
  const expired = hit(damageCase, ['certificateExpired'], hosts);
  if (expired.length > 0) await expireCertificates(site, db, expired, seed % 2 === 0);
  for (const damage of damages) {
    const { kind } = damage;
    if (kind !== 'certificateExpired')
      await Promise.all(victimsOf(damage, hosts).map((host) => site.damage(kind, host, rng)));
  }
  if (expired.length > 0 || includes(damageCase, 'belayKilled')) await crashControlPlane(site.stack);
  return hosts;
}

/** The status can predate the damage, so every member must also answer. */
const recover = (user: Administrator, site: Site, db: Database): Promise<void> =>
  user.followUntil(async (status) => {
    if (status?.phase !== 'Ready' || !status.members.every(({ hostName = '' }) => site.runsAgent(hostName)))
      return false;
    const pings = db.commandOnEach({ ping: 1 }).catch(() => null);
    return (await Promise.race([pings, setTimeout(5_000, null)])) !== null;
  });

/** The hosts start their former members, which Belay must stop without deleting their volumes. */
async function returnLostHosts(site: Site, hosts: readonly string[]): Promise<void> {
  const { stack } = site;
  await Promise.all(
    hosts.map(async (host) => {
      const declared = (await stack.object('hosts', host))?.spec['lost'] === true;
      const volumes = storedOn(stack, host, 'volumes');
      await site.startAgent(host);
      await stack.until(
        () => storedOn(stack, host, 'services').length + processesOn(stack, host).length === 0,
        `no member on ${host}`,
      );
      if (declared) expect(storedOn(stack, host, 'volumes')).toEqual(volumes);
    }),
  );
}

/** `word` is a seed, with an `s` before it for a sharded cluster. */
export function testDamage(word: string): void {
  const damageCase = drawDamageCase(Number(word.replace('s', '')), word.startsWith('s'));
  test(`${word}: ${describeCase(damageCase)}`, {
    timeout: 900_000,
  }, async ({ onTestFinished }) => {
    const stack = await Stack.start({ agents: [], env: await pbmEnvironment() });
    const site = new Site(stack, includes(damageCase, 'diskFull'));
    onTestFinished(() => site.close());
    const user = new Administrator(site, 'shop');
    user.note(`${word}: ${describeCase(damageCase)}`);
    const db = await create(site, damageCase);
    await write(db, 'backed up', 'majority');
    await Promise.all([
      needsBackup(damageCase) && new Backups(db).take('first'),
      site.addHosts(hit(damageCase, ['hostLost'], POSITIONS).length),
    ]);
    await write(db, 'replicated', damageCase.sharded && damageCase.component === 'config' ? 1 : 3);
    const { caPem } = await db.login();
    await startActivity(db, damageCase);

    const hosts = await inflict(site, db, damageCase);
    await recover(user, site, db);
    await write(db, 'recovered', 'majority');
    const returned = [...site.lost];
    await returnLostHosts(site, returned);
    await recover(user, site, db);
    user.note('recovered');
    const survived =
      damageCase.during !== 'restore' && hit(damageCase, DESTRUCTIVE, hosts).length < hosts.length;
    for (const batch of ['backed up', 'recovered', ...(survived ? ['replicated'] : [])])
      expect(await count(db, batch), `${batch} documents after ${user.followed}`).toBe(BATCH);
    if (damageCase.during !== 'restore' && hit(damageCase, DESTRUCTIVE, hosts).length < 2)
      expect(user.followed).not.toContain('ForceReconfig');
    expect((await db.login()).caPem).toBe(caPem);
    for (const host of hosts)
      await untilStatus<NonNullable<Host['status']>>(stack, 'hosts', host, ({ agentKeys = [] }) =>
        agentKeys.some(({ notAfter }) => Date.parse(notAfter) > Date.now()),
      );

    await inflict(site, db, damageCase);
    await stack.server.api.request('DELETE', '/api/v1/namespaces/default/mongodb/shop');
    await user.followUntil((status) => status === null);
    await returnLostHosts(
      site,
      [...site.lost].filter((host) => !site.runsAgent(host)),
    );
    user.note('deleted');
    expect([...stack.mongods(), ...stack.pbmAgents()]).toEqual([]);
    expect(
      site.hosts
        .filter((host) => !site.lost.has(host))
        .flatMap((host) => globSync('volumes/*/*', { cwd: stack.agentDir(host) })),
    ).toEqual([]);
  });
}

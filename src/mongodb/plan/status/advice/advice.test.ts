import { expect, test } from 'vitest';
import { BackupFixture } from '../../../../../test/support/plan/backups.ts';
import { desired, host, seen } from '../../../../../test/support/plan/fixtures.ts';
import { statusOf } from '../../../../../test/support/plan/problems.ts';
import { HOUR, MINUTE } from '../../../../base/units.ts';
import { mongodbStatusSchema } from '../../../../model/kinds/mongodbStatus.ts';
import { remedyCommand } from '../../../../model/remedies/remedy.ts';
import type { ProcessFacts } from '../../../../protocol/facts.ts';
import { scopeOf } from '../../core/remedyScope.ts';
import { timeText } from '../../protection/backup/catalog/restorePoints.ts';
import { withRestore } from '../../protection/restore/state.ts';
import { status } from '../status.ts';

const exited = {
  kind: 'exited',
  since: 0,
  exitCode: 14,
  signal: null,
  failures: 3,
  nextStartAt: 1,
  message: 'failed',
} as const;
const DOWN: Readonly<Record<string, ProcessFacts>> = {
  wiped: { ...exited, code: 'VolumeNotFound' },
  corrupt: exited,
  full: { ...exited, diskFull: true },
  restarting: { ...exited, failures: 1 },
};

function backedUp(): BackupFixture {
  const fixture = new BackupFixture();
  fixture.add('nightly', 'Succeeded');
  return fixture;
}

/** One word per member. `agentless`: it serves while its agent is down. `stale`: it is older than the backup. */
function remediesWith(damage: string, fixture = backedUp()) {
  const words = damage.split(' ');
  const { state, now } = fixture;
  const states = words.map((word) =>
    word === 'primary' ? 'PRIMARY' : ['secondary', 'stale', 'agentless'].includes(word) ? 'SECONDARY' : null,
  );
  const reports = seen(state, fixture.desired, states, {
    lastAppliedAt: words.includes('stale') ? now - HOUR : now,
  }).members;
  const members = fixture.scene().observed.members.map((healthy, i) => {
    const process = DOWN[words[i]!];
    if (process !== undefined) return { ...healthy, facts: { ...healthy.facts!, process, database: null } };
    return { ...reports[i]!, connected: reports[i]!.connected && words[i] !== 'agentless' };
  });
  const hosts = members.map(({ connected }, i) =>
    host(`db${i + 1}`, { connected, ...(words[i] === 'lost' && { lost: true }) }),
  );
  fixture.observed = { members, hosts };
  const result = status({ ...fixture.scene(), plan: fixture.plan(), warnings: [], before: null });
  return (mongodbStatusSchema.parse(result).remedies ?? []).filter(
    ({ action, source }) => action !== 'Manual' && action !== 'ReadLogs' && source !== 'Warning',
  );
}

test.each([
  ['primary secondary secondary', ''],
  ['primary secondary restarting', ''],
  ['primary secondary wiped', 'ResyncMember ReplaceMember'],
  ['primary secondary corrupt', 'ResyncMember ReplaceMember'],
  ['primary secondary full', 'FreeDisk'],
  ['primary secondary agentless', 'StartAgent'],
  ['primary secondary silent', 'StartAgent DeclareHostLost'],
  ['secondary wiped corrupt', 'ForceReconfig'],
  ['secondary lost lost', 'ForceReconfig'],
  ['secondary wiped silent', 'StartAgent DeclareHostLost ForceReconfig'],
  ['secondary wiped full', 'FreeDisk'],
  ['secondary wiped restarting', ''],
  ['stale wiped lost', 'RestoreBackup'],
  ['wiped corrupt lost', 'RestoreBackup'],
  ['wiped corrupt full', 'FreeDisk'],
  ['wiped corrupt silent', 'StartAgent DeclareHostLost'],
])('members that are %s get the remedies [%s]', (damage, actions) => {
  expect(
    remediesWith(damage)
      .map(({ action }) => action)
      .join(' '),
  ).toBe(actions);
});

test('QRM-01 during a deletion, only the hosts get remedies', () => {
  const fixture = backedUp();
  fixture.desired = { ...fixture.desired, deleting: { keepVolumes: false } };
  expect(remediesWith('secondary wiped silent', fixture)).toMatchObject([
    { action: 'StartAgent' },
    { action: 'DeclareHostLost', host: 'db3' },
  ]);
});

test('a restore is advised to the end of the saved oplog, in the namespace of the database', () => {
  const fixture = backedUp();
  fixture.desired = { ...fixture.desired, namespace: 'shop' };
  fixture.backups = fixture.backups.map((backup) => ({
    ...backup,
    status: { ...backup.status, restorableUntil: timeText(fixture.now + MINUTE) },
  }));
  fixture.now += MINUTE;
  fixture.add('broken', 'Failed');
  expect(remediesWith('wiped wiped wiped', fixture)).toMatchObject([
    {
      reason: 'VolumeLost',
      losesData: true,
      command: 'belay restore create orders --backup nightly --time 1970-04-11T00:01:01Z -n shop',
    },
  ]);
});

test('a restore that would be refused for its feature compatibility version is not advised', () => {
  const fixture = backedUp();
  fixture.backups = fixture.backups.map((backup) => ({
    ...backup,
    status: { ...backup.status, featureCompatibilityVersion: '7.0' },
  }));
  expect(remediesWith('wiped wiped wiped', fixture)).toEqual([]);
  expect(fixture.plan().blocks[0]?.fix).toContain(
    'clone backup nightly into a new database with version 7.0',
  );
});

test('without a backup, the last resort keeps the files on the storage', () => {
  expect(remediesWith('wiped wiped wiped', new BackupFixture())).toMatchObject([
    { command: 'belay delete mongodb orders --accept-loss writes -n default' },
  ]);
});

test('a clone that failed is advised to restore its source again', () => {
  const fixture = new BackupFixture();
  fixture.desired = { ...fixture.desired, clone: { backup: 'nightly' } };
  fixture.state = withRestore(fixture.state, { initialRestore: 'queued' });
  expect(fixture.plan().blocks[0]?.fix).toContain('belay restore create orders --backup nightly');
  expect(statusOf(fixture).problems?.map(({ code }) => code)).not.toContain('NoBackup');
});

test('a database on Kubernetes gets kubectl commands for the namespace of its pods', () => {
  const groups = [{ processes: [{ hostname: 'orders-0.orders-svc.prod.svc.cluster.local', port: 27017 }] }];
  const scope = scopeOf(
    desired({ namespace: 'team', kubernetes: { project: 'p', groups, persistent: true, retained: false } }),
  );
  expect(remedyCommand({ action: 'EditSpec', description: '' }, scope)).toBe(
    'kubectl edit mongodb orders -n prod',
  );
});

test('until there is a backup after an undo, the remedy says that it may restore the undone data', () => {
  const fixture = backedUp();
  fixture.now += MINUTE;
  fixture.state = { ...fixture.state, restore: { restoredAt: fixture.now } };
  expect(remediesWith('wiped wiped wiped', fixture)).toMatchObject([
    {
      command: expect.stringContaining('nightly'),
      description: expect.stringContaining('predates the restore or undo'),
    },
  ]);
  fixture.add('base', 'Succeeded');
  expect(remediesWith('wiped wiped wiped', fixture)).toMatchObject([
    { command: expect.stringContaining('base'), description: expect.stringMatching(/later writes$/) },
  ]);
});

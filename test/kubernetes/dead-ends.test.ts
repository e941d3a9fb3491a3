// @module-tag health
// @module-tag restore
/** States that `kubectl get mdb` must not hide, and the remedies that end them. */

import { describe, expect, test } from 'vitest';
import { ownCluster } from '../support/kubernetes/cluster.ts';
import { Site } from '../support/kubernetes/deletions.ts';
import { kubectl, until } from '../support/kubernetes/kubectl.ts';
import { advised, paste } from '../support/kubernetes/recovery.ts';
import { REPLACE_PASSWORD } from '../support/snapshots.ts';

const oneOnEachNode = (name: string): object => ({
  podAntiAffinity: {
    requiredDuringSchedulingIgnoredDuringExecution: [
      {
        topologyKey: 'kubernetes.io/hostname',
        labelSelector: { matchLabels: { 'belay.dev/statefulset': name } },
      },
    ],
  },
});

describe.skipIf(ownCluster() === undefined)('databases under GitOps mistakes', () => {
  const site = new Site('ends', { ownNamespace: true });
  const { team, release } = site;
  const ledger = site.database('ledger', { members: 1, backup: { storage: 'main', recoveryWindow: '14d' } });
  site.database('orders', {
    members: 1,
    backup: undefined,
    podSpec: { podTemplate: { spec: { affinity: oneOnEachNode('orders') } } },
  });

  const untilRow = (name: string, row: RegExp, ...options: readonly string[]) =>
    expect
      .poll(() => team.kubectl('get', `mdb/${name}`, ...options), { timeout: 240_000, interval: 1_000 })
      .toMatch(row);
  const setPassword = (password: string) =>
    team.patch('secret/snapshots', { metadata: { annotations: REPLACE_PASSWORD }, stringData: { password } });
  const untilFirstRemedy = (what: string, text: RegExp) =>
    until(what, async () => text.test((await ledger.status()).remedies?.[0]?.description ?? ''));

  async function addMembersAndRelaxTheRule(): Promise<void> {
    await team.patch('mdb/orders', { spec: { members: 3, podSpec: null } });
    const { status } = await team.phase('mdb/orders', 'Failed');
    expect(status?.message).toMatch(
      /^orders-[12].* cannot be scheduled.* on orders-0; set spec.members to 1,/,
    );
    await paste(await advised(team, 'orders', 'EditSpec'));
    expect((await team.phase('mdb/orders', 'Running')).status).toMatchObject({ members: 3 });
    await untilRow('orders', /Running .* Healthy/);
  }

  async function returnWithAnotherPassword(): Promise<void> {
    const { password = '' } = await team.secret('snapshots');
    await ledger.save();
    await ledger.delete({ claims: true });
    await setPassword('from another run of belay init');
    expect(await ledger.expectChoice()).toContain('password');
    await setPassword(password);
    await untilFirstRemedy('the advice to restore', /^start with the data in/);
    await ledger.choose('RestoreBackup');
    await ledger.expectSavedData();
    await untilRow('ledger', /Running .* Healthy/);
  }

  test('a scale-up behind an old anti-affinity rule, and a lost database with a wrong password, name their remedies', async () => {
    await Promise.all([addMembersAndRelaxTheRule(), returnWithAnotherPassword()]);
  }, 900_000);

  test('a deleted claim shows, and the Restore continues without the member that lost it', async () => {
    await ledger.save();
    await ledger.stopWriter();
    await team.kubectl('delete', 'pvc/data-ledger-0', '--wait=false');
    await untilRow('ledger', /Running .* DataAtRisk +DataAtRisk/);
    await team.kubectl('delete', 'pod/ledger-0');
    await team.patch('mdb/ledger', { spec: { members: 3 } });
    await until('the new members', async () => {
      const versions = await team.kubectl(
        'get',
        'mdb/ledger',
        '-o=jsonpath={.status.memberStates[*].version}',
      );
      return versions.trim().split(' ').length >= 2;
    });
    await ledger.followAdvice();
  }, 900_000);

  test('a protected database whose namespace was deleted without the operator is not Healthy', async () => {
    await team.patch('mdb/orders', { spec: { deletionProtection: true } });
    await team.phase('mdb/orders', 'Running');
    const runOperators = (count: number) =>
      release.kubectl('scale', 'deployment/belay-operator', `--replicas=${count}`);
    await runOperators(0);
    await until(
      'the operator to end',
      async () => !(await release.kubectl('get', 'pods')).includes('belay-operator'),
    );
    await kubectl(['delete', 'namespace', team.namespace, '--wait=false']);
    await until('the Roles to go', async () => (await team.kubectl('get', 'roles', '-o=name')) === '');
    await runOperators(1);
    await untilRow('orders', /Pending .* Unknown/);
  });
});

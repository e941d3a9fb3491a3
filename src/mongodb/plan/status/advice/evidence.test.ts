/** Every combination of what three members can look like, through the whole plan and status. */
import { expect, test } from 'vitest';
import { BackupFixture } from '../../../../../test/support/plan/backups.ts';
import { host } from '../../../../../test/support/plan/fixtures.ts';
import type { MemberFacts, ProcessFacts, Reachable } from '../../../../protocol/facts.ts';
import { status } from '../status.ts';

const withoutSet: Partial<Reachable> = {
  initiated: false,
  state: 'STARTUP',
  setName: null,
  replicaSetId: null,
  config: null,
  term: null,
  peers: [],
  primary: null,
  writablePrimary: false,
};
type Look = (facts: MemberFacts) => MemberFacts;
const server =
  (database: Partial<Reachable>, more: Partial<MemberFacts> = {}): Look =>
  (facts) => ({
    ...facts,
    database: { ...(facts.database as Reachable), ...withoutSet, ...database },
    ...more,
  });
const exit =
  (process: Partial<Extract<ProcessFacts, { kind: 'exited' }>>, more: Partial<MemberFacts> = {}): Look =>
  (facts) => ({
    ...facts,
    ...more,
    database: null,
    process: {
      kind: 'exited',
      since: 0,
      exitCode: null,
      signal: null,
      failures: 5,
      nextStartAt: 1,
      message: 'failed',
      ...process,
    },
  });
const denied = {
  at: 0,
  exitCode: 100,
  signal: null,
  logLines: [],
  osError: { code: 'EACCES', message: 'Permission denied' },
};

/** The volume has all of the data. `silent` is one more. */
const INTACT: Readonly<Record<string, Look>> = {
  nameLost: server({}, { unrecognized: { resolvesTo: [] } }),
  nameElsewhere: server(
    { initiated: true, state: 'REMOVED' },
    { unrecognized: { resolvesTo: ['192.0.2.9'] } },
  ),
  withoutStatus: server({}),
  notLoggedIn: server({ usersExist: null, authenticated: null }),
  recovering: server({ initiated: true, state: 'STARTUP2' }),
  missingLibrary: exit({ exitCode: 127 }),
  otherProcessor: exit({ signal: 'SIGILL' }),
  denied: exit({ exitCode: 100 }, { crash: denied }),
  diskFull: exit({ exitCode: 14, diskFull: true }),
  silent: (facts) => facts,
};
const GONE: Readonly<Record<string, Look>> = {
  empty: server({ usersExist: false, authenticated: null }),
  missingVolume: exit({ code: 'VolumeNotFound' }),
  damaged: exit({ exitCode: 14, dataDamaged: true }),
};
const LOOKS = { ...INTACT, ...GONE };
const NAMES = Object.keys(LOOKS);
const DESTROYS = /^(RestoreBackup|DeleteDatabase|ForceReconfig|AcceptDataLoss|ResyncMember|ReplaceMember)$/;

function statusWith(looks: readonly string[]) {
  const fixture = new BackupFixture();
  fixture.add('nightly', 'Succeeded');
  const members = fixture.scene().observed.members.map((member, i) => ({
    ...member,
    connected: looks[i] !== 'silent',
    facts: LOOKS[looks[i]!]!(member.facts!),
  }));
  fixture.observed = { members, hosts: members.map(({ connected }, i) => host(`db${i + 1}`, { connected })) };
  return status({ ...fixture.scene(), plan: fixture.plan(), warnings: [], before: null });
}

test.each(NAMES)(
  'data is given up only if every volume shows that it is gone, beside a member that is %s',
  (first) => {
    for (const second of NAMES.slice(NAMES.indexOf(first)))
      for (const third of NAMES.slice(NAMES.indexOf(second))) {
        const looks = [first, second, third];
        const { remedies = [], problems = [] } = statusWith(looks);
        const actions = remedies.map(({ action }) => action).filter((action) => DESTROYS.test(action));
        const isEmpty = problems.some(({ message }) => message.includes('empty data directory'));
        expect({ looks, actions, isEmpty }).toEqual({
          looks,
          actions: looks.every((look) => look in GONE) ? ['RestoreBackup'] : [],
          isEmpty: looks.every((look) => look === 'empty'),
        });
      }
  },
);

test.each([
  ['nameLost', /does not resolve on host db1; orders-0 has its data/],
  ['nameElsewhere', /leads to 192.0.2.9 on host db1/],
])('a member whose name does not lead to it is reported as that: %s', (look, advice) => {
  const { problems = [], message } = statusWith([look, look, look]);
  expect(message).toContain('have hostnames that no longer lead to them');
  expect(problems.find(({ code }) => code === 'MemberNameLost')?.remedies).toMatchObject([
    { description: expect.stringMatching(advice) },
  ]);
});

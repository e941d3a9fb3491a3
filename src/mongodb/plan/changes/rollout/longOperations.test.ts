import { expect, test } from 'vitest';
import { desired, requested } from '../../../../../test/support/plan/fixtures.ts';
import { Play } from '../../../../../test/support/plan/play.ts';
import { DAY, HOUR } from '../../../../base/units.ts';
import { timingFrom } from '../../../../model/kinds/timing.ts';
import { certificateNeed } from '../../core/certificates/need.ts';
import { isHealthy, views } from '../../core/interpret.ts';
import { isDue } from '../../core/planner.ts';
import { withFailure } from '../../core/state.ts';
import type { Observed } from '../../core/types.ts';
import { plan } from '../../plan.ts';
import { preview } from '../../preview/preview.ts';
import { otherWork } from '../../protection/backup/queue.ts';
import { definitionOf, guard } from '../../steps.ts';
import { advance } from '../../updateState.ts';

function changing(): Play {
  const play = new Play(desired());
  play.desired = desired({ mongodConfig: { net: { listenBacklog: 50 } }, generation: 2 });
  return play;
}
function reporting(play: Play, index: number, facts: object, database: object = {}): Observed {
  const observed = play.reading();
  const members = observed.members.map((m, i) =>
    i === index
      ? { ...m, facts: { ...m.facts, ...facts, database: { ...m.facts?.database, ...database } } }
      : m,
  );
  return { ...observed, members } as Observed;
}
function planned(play: Play, observed = play.reading()) {
  play.state = advance(play.state, play.desired, observed, play.now);
  return plan(observed, play.desired, play.state, play.now);
}
const building = (play: Play) =>
  reporting(play, 0, {}, { indexBuilds: [{ namespace: 'shop.orders', indexes: ['a_1'] }] });
const restartOf = (member: string) => ({ act: { steps: [{ kind: 'reload', member }] } });

test('a rollout and its plan wait for an index build on any member', () => {
  const play = changing();
  const step = planned(play).act!.steps[0]!;
  const waits = [{ on: 'IndexBuildRunning', detail: expect.stringContaining('a_1 on shop.orders') }];
  expect(planned(play, building(play))).toMatchObject({ act: null, waits });
  expect(guard(step, building(play), play.desired, play.state, 0, 'id')?.detail).toContain('a_1');
  expect(preview(building(play), play.desired, play.state, 0)).toMatchObject({ waits, converges: true });
  play.desired = { ...play.desired, timing: timingFrom({ indexBuildTimeout: '0s' }) };
  expect(planned(play, building(play))).toMatchObject(restartOf('orders-2'));
});

test('the replacement of the primary and its plan wait for an index build, and backups do not wait for them', () => {
  const play = new Play(desired());
  play.requests = [
    requested({ type: 'Replace', mongodbResourceRef: { name: 'orders' }, member: 'orders-0' }),
  ];
  const waits = expect.arrayContaining([expect.objectContaining({ on: 'IndexBuildRunning' })]);
  expect(preview(building(play), play.desired, play.state, 0)).toMatchObject({ waits, converges: true });
  for (let pass = 0; pass < 40 && play.state.members[3]?.caughtUpSince == null; pass++) play.pass();
  play.now += 1000;
  const observed = building(play);
  const waiting = planned(play, observed);
  expect(waiting).toMatchObject({ act: null, waits });
  expect(
    otherWork({ ...play, observed, all: views(play.state, observed), definitionOf }, waiting),
  ).toBeNull();
});

function afterKill(responsive: boolean): Play {
  const play = changing();
  expect(play.pass()).toBe('reload orders-2');
  planned(play, reporting(play, 2, { killed: { at: 5, timeoutMillis: 600_000, responsive } }));
  return play;
}

test('a kill halts the rollout until the spec changes, unless the member was frozen', () => {
  const play = afterKill(true);
  expect(planned(play)).toMatchObject({ act: null, blocks: [{ by: 'ShutdownTimedOut' }] });
  play.desired = { ...play.desired, generation: 3 };
  expect(planned(play)).toMatchObject(restartOf('orders-1'));
  expect(planned(afterKill(false))).toMatchObject(restartOf('orders-1'));
});

test('neither a kill nor an index build delays the repair of a member that is down', () => {
  const play = afterKill(true);
  play.crash(1);
  expect(planned(play, building(play))).toMatchObject(restartOf('orders-1'));
});

test('A3.2 A6.3 A9.4 spec.timing changes backoff, lag limit and renewal, and restarts nothing', () => {
  const play = new Play(desired());
  const { peers } = views(play.state, play.reading())[0]!.database!;
  const lagging = reporting(play, 0, {}, { peers: peers.map((peer) => ({ ...peer, lagMillis: 30_000 })) });
  const ca = { issuer: 'ca', trust: 'ca', notAfter: 900 * DAY };
  const member = { ...play.state.members[0], activated: { certificate: { ...ca, notAfter: 45 * DAY } } };
  const effects = () => {
    const all = views(play.state, lagging);
    const retry = withFailure(play.state, 'import', 'orders-0', 'Failed', '', 0).retries[0]!;
    return [
      isHealthy(all[1]!, all),
      retry.nextTryAt,
      isDue(retry, 0),
      certificateNeed(play.state, { authority: ca } as never, member as never, 0),
    ];
  };
  expect(effects()).toEqual([false, 30_000, false, null]);
  const timing = timingFrom({
    maxReplicationLag: '1m',
    provisioningRetryDelay: '1h',
    certificateRenewBefore: '60d',
    shutdownTimeout: '1h',
  });
  play.desired = { ...play.desired, timing };
  expect(planned(play).converged).toBe(true);
  expect(effects()).toEqual([true, HOUR, false, 'renewal']);
});

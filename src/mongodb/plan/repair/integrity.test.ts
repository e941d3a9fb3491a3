import { describe, expect, test } from 'vitest';
import { desired, host, ref, requested } from '../../../../test/support/plan/fixtures.ts';
import { Play } from '../../../../test/support/plan/play.ts';
import { EXITED, situation, statusOf, statusWith } from '../../../../test/support/plan/statuses.ts';
import type { DamagedFile } from '../../../protocol/integrity.ts';
import { mayHoldOnlyCopy } from '../core/damage.ts';
import type { Step } from '../core/decisions.ts';
import type { OperationRequest } from '../core/operations/types.ts';
import { withViews } from '../core/planner.ts';
import { memberOf } from '../core/state.ts';
import { memberHost } from '../core/topology.ts';
import type { Observed } from '../core/types.ts';
import { memberRecovery } from '../status/advice/recovery.ts';
import { definitionOf } from '../steps.ts';

const INDEX = { file: 'index-9.wt', namespace: 'shop.orders', index: 'at_1' };
const COLLECTION = { file: 'collection-7.wt', namespace: 'shop.orders' };

/** A replica set whose agents report damaged files and the terms of their last writes. */
class Inspected extends Play {
  readonly damaged = new Set<number>();
  /** By index, the members whose last write is not of the current term. */
  readonly appliedTerms = new Map<number, number>();
  readonly performed: Step[] = [];
  term = 1;

  constructor(members = 3) {
    super(desired({}, members));
    this.hosts = Array.from({ length: members + 1 }, (_, i) => host(`db${i + 1}`));
    this.pass();
  }

  override reading(): Observed {
    const observed = super.reading();
    const peers = this.state.members
      .filter((member) => this.config.members.some((row) => row.host === memberHost(member)))
      .map((member) => ({
        ...{
          id: member.index,
          host: memberHost(member) ?? '',
          healthy: this.isUp(member),
          lagMillis: 0,
          message: null,
        },
        state: this.isUp(member) ? (this.states[member.index] ?? 'SECONDARY') : 'DOWN',
      }));
    const members = observed.members.map((seen, i) => {
      if (seen.facts === null) return seen;
      const data = { epoch: 0, directory: 0, generation: 0, setAside: [], ...this.state.members[i]?.data };
      const terms = { term: this.term, appliedTerm: this.appliedTerms.get(i) ?? this.term, peers };
      const { database } = seen.facts;
      const facts = {
        ...seen.facts,
        data,
        database: database?.kind === 'reachable' && database.initiated ? { ...database, ...terms } : database,
        ...(this.damaged.has(i) && { damagedFiles: [INDEX] }),
      };
      return { ...seen, facts };
    });
    return { ...observed, members };
  }

  override perform(step: Step): void {
    super.perform(step);
    this.performed.push(step);
    if (step.kind === 'stepDown') this.term++;
    if (step.kind !== 'resetData') return;
    const index = Number(step.member.at(-1));
    this.damaged.delete(index);
    this.appliedTerms.delete(index);
    this.crash(index, false);
  }

  run(spec?: object): this {
    if (spec) this.requests = [requested({ ...ref, ...spec } as OperationRequest['spec'])];
    for (let i = 0; i < 30; i++) this.pass();
    return this;
  }

  get settings(): string[] {
    return this.config.members.map(({ priority, hidden }) => (hidden ? 'hidden' : `${priority}`));
  }
}

function withDamaged(members: number, ...indexes: number[]): Inspected {
  const set = new Inspected(members);
  for (const index of indexes) set.damaged.add(index);
  return set.run();
}

describe('S22 a member with damaged files', () => {
  test.each([
    [3, [0], ['hidden', '1', '1']],
    [3, [1, 2], ['1', 'hidden', '0.5']],
    [3, [0, 1, 2], ['1', '1', '1']],
    [5, [1, 2, 3], ['1', 'hidden', 'hidden', '0.5', '1']],
    [2, [1], ['1', 'hidden']],
    [1, [0], ['1']],
  ])('of %i, %j leave an electable member in every majority', (members, damaged, settings) => {
    const set = withDamaged(members, ...damaged);
    expect([set.settings, set.pass()]).toEqual([settings, 'blocked MemberDamaged']);
  });

  test.each([
    [3, [0]],
    [2, [1]],
    [3, [1, 2]],
  ])('of %i, %j get their settings back after a resync', (members, damaged) => {
    const set = withDamaged(members, ...damaged);
    for (const index of damaged) {
      set.requests = [
        { ...requested({ ...ref, type: 'Resync', member: `orders-${index}` }), uid: `op-${index}` },
      ];
      set.run();
    }
    expect([set.settings, set.pass()]).toEqual([Array(members).fill('1'), 'converged']);
  });

  test('is removed first when the replica set shrinks', () => {
    const set = withDamaged(3, 1);
    set.desired = desired({}, 2);
    expect(set.run().state.members.map(({ name }) => name)).toEqual(['orders-0', 'orders-2']);
  });

  test('holds back the restart of an intact member until it is repaired', () => {
    const set = withDamaged(3, 2).run({ type: 'Restart', members: [] });
    const restarted = (): unknown =>
      set.performed.flatMap((step) => (step.kind === 'reload' ? step.member : []));
    expect(restarted()).toEqual(['orders-2']);
    set.damaged.clear();
    set.run();
    expect(restarted()).toEqual(['orders-2', 'orders-1', 'orders-0']);
  });

  const actionsWith = (...files: (DamagedFile | null)[]): unknown => {
    const conditions = files.map((file) => (file ? { persisted: { damagedFiles: [file] } } : {}));
    const input = situation({ ...conditions }, files.length);
    expect(statusOf(input).phase).toBe('Degraded');
    return memberRecovery(withViews({ ...input, now: 0 }), 'orders-0').map(({ action }) => action);
  };

  test('has a remedy whatever else is damaged', () => {
    expect(actionsWith(COLLECTION, null, null)).toEqual(['ResyncMember', 'ReplaceMember']);
    expect(actionsWith(INDEX, INDEX, INDEX)).toEqual(['ResyncMember', 'ReplaceMember']);
    expect(actionsWith(COLLECTION, COLLECTION, COLLECTION)).toEqual(['Manual', 'Manual', 'DeleteDatabase']);
    expect(actionsWith(INDEX)).toEqual(['Manual', 'Manual', 'DeleteDatabase']);
  });
});

describe('S22 the only copy of a write', () => {
  const preserves = (set: Inspected, member: string): unknown =>
    set.run({ type: 'Resync', member }).performed.find((step) => step.kind === 'resetData')?.data.preserve ??
    false;

  function afterFailover(): Inspected {
    const set = new Inspected();
    set.appliedTerms.set(0, 1);
    set.crash(0);
    set.term++;
    return set.run();
  }

  test('may be on a failed primary, also while it is SECONDARY before its rollback', () => {
    const set = afterFailover();
    set.crash(0, false);
    expect(preserves(set.run(), 'orders-0')).toBe(true);
    expect(mayHoldOnlyCopy(memberOf(set.state, 'orders-0')!)).toBe(false);
  });

  test('is not on a member that has applied a write of the new term', () => {
    const set = afterFailover();
    set.crash(0, false);
    set.appliedTerms.clear();
    expect(preserves(set.run(), 'orders-0')).toBe(false);
  });

  test('is not on a failed secondary, or on a primary that steps down', () => {
    const [failed, planned] = [new Inspected(), new Inspected()];
    failed.crash(1);
    planned.appliedTerms.set(0, 1);
    expect([preserves(failed, 'orders-1'), preserves(planned, 'orders-0')]).toEqual([false, false]);
  });

  test('stays on Zerops after scaling down, until a user accepts its loss', () => {
    const set = new Inspected();
    set.appliedTerms.set(2, 1);
    set.crash(2);
    set.term++;
    set.run().desired = { ...desired({}, 2), platform: 'zerops' };
    set.run().crash(2, false);
    expect(set.run().pass()).toBe('blocked UnreplicatedWrites');
    expect(set.performed.filter(({ kind }) => kind.startsWith('delete'))).toEqual([]);
    expect(set.run({ type: 'AcceptDataLoss' }).state.members).toHaveLength(2);
  });

  test('is given up by a replacement only where the volume takes all files with it, and the remedy says so', () => {
    const oplogEnd = { directory: 0, term: 1, mayDiverge: true } as const;
    const conditions = { 0: { process: { ...EXITED.process, failures: 3 }, persisted: { oplogEnd } } };
    const onHosts = situation(conditions);
    const onZerops = statusOf({ ...onHosts, desired: { ...onHosts.desired, platform: 'zerops' } });
    const losing = [statusWith(conditions), onZerops].map(({ remedies = [] }) =>
      remedies.filter(({ losesData }) => losesData).map(({ action }) => action),
    );
    expect(losing).toEqual([[], ['ReplaceMember']]);
  });

  test('is named in the plan that deletes its volume, unless a host keeps the files', () => {
    const oplogEnd = { directory: 0, term: 1, mayDiverge: true } as const;
    const onHosts = situation({ 0: { persisted: { oplogEnd } } });
    const step = { kind: 'deleteVolume', member: 'orders-0' } as const;
    const details = (['hosts', 'zerops'] as const).map((platform) => {
      const cluster = { ...onHosts, desired: { ...onHosts.desired, platform } };
      return definitionOf(step).describe(step, cluster, [step]).detail;
    });
    expect(details).toEqual([
      expect.not.stringContaining('loses'),
      expect.stringContaining('loses any writes that did not replicate from orders-0'),
    ]);
  });
});

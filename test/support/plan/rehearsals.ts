/** A healthy replica set with a snapshot and a Rehearsal. */

import { GIB } from '../../../src/base/units.ts';
import type { RehearsalSpec } from '../../../src/model/kinds/rehearsal.ts';
import type { HostBuilds } from '../../../src/model/mongodb/builds.ts';
import type { BackupRequest } from '../../../src/mongodb/plan/protection/backup/types.ts';
import { requestIdOf } from '../../../src/mongodb/plan/protection/rehearsal/progress.ts';
import { previewRehearsal, rehearsalStatus } from '../../../src/mongodb/plan/protection/rehearsal/status.ts';
import type { RehearsalRequest } from '../../../src/mongodb/plan/protection/rehearsal/types.ts';
import type { MemberFacts } from '../../../src/protocol/facts.ts';
import type { RecoveryReport } from '../../../src/protocol/recovery.ts';
import { BackupFixture } from './backups.ts';

export const ALL = [0, 1, 2];
const BUILDS: HostBuilds = { installed: ['8.3.7'], installable: [] };

export class RehearsalFixture extends BackupFixture {
  request: RehearsalRequest;

  constructor(change: Partial<RehearsalSpec> = {}) {
    super();
    this.state = {
      ...this.state,
      replicaSets: this.state.replicaSets.map((set) => ({ ...set, fcv: '8.0' })),
    };
    this.snapshot();
    const sampling = { duration: '1m', perSecond: 20, limit: 100, secondaries: false };
    this.request = {
      uid: 'r',
      name: 'try',
      spec: { mongodbResourceRef: { name: 'orders' }, version: '8.3', sampling, ...change },
      createdAt: this.now,
      cancelRequested: false,
      builds: Object.fromEntries(this.state.members.map(({ host }) => [host, BUILDS])),
    };
    this.observed = { members: this.scene().observed.members, rehearsals: [this.request] };
    this.facts(ALL, {
      recoveries: [],
      volume: { id: 'v', totalBytes: 9 * GIB, freeBytes: 5 * GIB },
    });
  }

  snapshot(featureCompatibilityVersion = '8.0'): void {
    const time = new Date(this.now).toISOString();
    const status = {
      state: 'Succeeded',
      storage: 'main',
      prefix: 'p',
      pbmName: 'snapshot-1',
      restoreTo: time,
      mongodbVersion: '8.0.1',
      featureCompatibilityVersion,
      source: { name: 'orders', uid: this.desired.uid, replicaSets: [{ name: 'orders' }] },
      snapshot: { id: 'abc', restoredBytes: GIB },
    } as unknown as BackupRequest['status'];
    this.add('nightly', 'Succeeded', { type: 'snapshot' }, { status });
  }

  /** Null disconnects the agents. */
  facts(indexes: readonly number[], change: Partial<MemberFacts> | null): void {
    const members = (this.observed.members ?? []).map((member, i) =>
      indexes.includes(i)
        ? { ...member, connected: change !== null, facts: member.facts && { ...member.facts, ...change } }
        : member,
    );
    this.observed = { ...this.observed, members };
  }

  report(report: Partial<RecoveryReport> = {}): void {
    const job = {
      requestId: requestIdOf('r'),
      kind: 'rehearsal',
      stage: 'sample',
      state: 'running',
    } as const;
    this.facts([1], { recoveries: [{ ...job, message: 'text', doneBytes: 0, totalBytes: 0, ...report }] });
  }

  next(): readonly string[] {
    const steps = this.steps().filter(({ kind }) => /Rehearsal|Sampling/.test(kind));
    return this.perform(steps).map((step) => `${step.kind} ${'member' in step && step.member.at(-1)}`);
  }

  get status(): ReturnType<typeof rehearsalStatus> {
    return rehearsalStatus(this.scene(), this.request);
  }
}

/** The plan of a Rehearsal with this spec. */
export function rehearsalEffect(spec: unknown): unknown {
  const fixture = new RehearsalFixture();
  return previewRehearsal(fixture.scene(), { ...fixture.request, spec: spec as RehearsalSpec });
}

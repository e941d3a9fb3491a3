/** A replica set with injectable faults, for planner tests. */

import { expect } from 'vitest';
import { seriesOf, type TlsMode } from '../../../src/model/index.ts';
import type { Step } from '../../../src/mongodb/plan/core/decisions.ts';
import type { OperationRequest } from '../../../src/mongodb/plan/core/operations/types.ts';
import { initialConfig, memberHost } from '../../../src/mongodb/plan/core/topology.ts';
import type {
  Desired,
  MemberState,
  Observed,
  ObservedHost,
  ObservedMember,
  State,
} from '../../../src/mongodb/plan/core/types.ts';
import { plan } from '../../../src/mongodb/plan/plan.ts';
import { applyOutcome, guard, predictStep, startStep } from '../../../src/mongodb/plan/steps.ts';
import { advance } from '../../../src/mongodb/plan/updateState.ts';
import type { DatabaseFacts, MemberStateName, ReplSetConfig } from '../../../src/protocol/facts.ts';
import type { Withholding } from '../../../src/protocol/serving.ts';
import type { CaInfo } from '../../../src/protocol/trust.ts';
import { facts, running, seen } from './fixtures.ts';

export class Play {
  state: State;
  desired: Desired;
  states: (MemberStateName | null)[];
  readonly lines: string[] = [];
  now = 0;

  constructor(want: Desired) {
    this.desired = want;
    this.state = running(want);
    this.config = initialConfig(this.state, want) as ReplSetConfig;
    this.states = want.members.map((_, i) => (i === 0 ? 'PRIMARY' : 'SECONDARY'));
  }

  /** The set's configuration once a test changes it. */
  config: ReplSetConfig;
  /** Machines with an agent. Null: each member gets one of its own, called by its index. */
  hosts: readonly ObservedHost[] | null = null;
  /** Machines that are gone, with whatever runs there. */
  readonly lostHosts = new Set<string>();
  /** Members whose process is down though their agent reports them. */
  readonly down = new Set<number>();
  /** How many passes a new member copies data before it is a secondary. */
  syncPasses = 0;
  readonly #syncing = new Map<number, number>();

  /** Fails or restores a host. The remaining members elect a primary if they can. */
  lose(host: string, gone = true): void {
    if (gone) this.lostHosts.add(host);
    else this.lostHosts.delete(host);
    this.vote();
  }

  /** A member's process ends, or is there again. */
  crash(index: number, gone = true): void {
    if (gone) this.down.add(index);
    else this.down.delete(index);
    this.vote();
  }

  /** With a majority of the voters, the first electable member becomes primary. */
  vote(not = -1): void {
    const up = this.state.members.filter((m) => this.isIn(m) && this.isUp(m));
    const row = (m: MemberState) => this.config.members.find((r) => r.host === memberHost(m));
    const before = up.find((m) => this.states[m.index] === 'PRIMARY' && m.index !== not);
    const voters = this.config.members.filter((r) => r.votes === 1).length;
    const enough = up.filter((m) => row(m)?.votes === 1).length > voters / 2;
    const able = up.filter(
      (m) => m.index !== not && (row(m)?.priority ?? 0) > 0 && !this.#syncing.has(m.index),
    );
    const next = enough ? (before ?? able[0]) : undefined;
    for (const m of this.state.members)
      if (this.states[m.index] === 'PRIMARY') this.states[m.index] = 'SECONDARY';
    if (next !== undefined) this.states[next.index] = 'PRIMARY';
  }

  /** The primary's member, as it truly is. */
  primary(): MemberState | null {
    return this.state.members.find((m) => this.states[m.index] === 'PRIMARY' && this.isUp(m)) ?? null;
  }

  /** It has joined and copies data. */
  isCopying(member: MemberState): boolean {
    return this.#syncing.has(member.index);
  }

  isUp(member: MemberState): boolean {
    return (
      !this.down.has(member.index) && !this.lostHosts.has(member.host ?? '') && member.serviceId !== null
    );
  }

  reading(): Observed {
    const o = seen(
      this.state,
      this.desired,
      this.state.members.map((m) => this.stateOf(m)),
    );
    const members = o.members.map((m) => {
      const record = this.state.members.find((x) => x.name === m.name);
      const index = record?.index ?? -1;
      if (m.facts !== null && (this.crashing.has(index) || this.down.has(index))) {
        const process = {
          kind: 'exited',
          since: 0,
          exitCode: 2,
          signal: null,
          failures: 3,
          nextStartAt: null,
          message: 'Unrecognized option',
        } as const;
        const newestRun = this.#ran.get(index) ?? null;
        return { ...m, facts: { ...m.facts, process, database: null, newestRun } };
      }
      if (record === undefined) return m;
      if (record.serviceId === null || record.activated === null)
        return { ...m, facts: null, connected: false };
      if (m.facts?.database?.kind !== 'reachable') return m;
      if (!this.isIn(record)) return this.outsider(m, record);
      const database = {
        ...m.facts.database,
        config: this.config,
        binaryVersion: record.deployedVersion ?? '',
        featureCompatibilityVersion: this.fcv,
        ...(this.#syncing.has(index) ? { initialSyncPercent: this.#percent(index) } : {}),
      };
      const given = record.activated?.certificate ?? null;
      const fingerprint = this.presents.get(record.index) ?? given?.fingerprint;
      const certificate =
        given === null || fingerprint === undefined ? null : { notAfter: given.notAfter, fingerprint };
      const { configVersion = 0 } = record.activated ?? {};
      const newestRun = this.#answers(record);
      return { ...m, facts: { ...m.facts, configVersion, database, certificate, newestRun } };
    });
    const marked = members.map((m, i) => {
      const { data } = this.state.members[i] ?? {};
      const withheld = this.#withheld.get(m.name);
      const own = { ...(data && { data: { ...data, setAside: [] } }), ...(withheld && { withheld }) };
      return { ...m, facts: m.facts && { ...m.facts, ...own } };
    });
    const hosts = (this.hosts ?? o.hosts).map((h) => ({
      ...h,
      connected: h.connected && !this.lostHosts.has(h.name),
    }));
    const capabilities = { ...o.capabilities, diskGrowth: this.grows };
    return { ...o, members: marked, hosts, requests: this.requests, authority: this.authority, capabilities };
  }

  /** By member, why its agent withholds its data. */
  readonly #withheld = new Map<string, Withholding>();
  /** The agent stores it on the volume. It never decreases. */
  readonly #ran = new Map<number, string>();
  #answers({ index, deployedVersion }: MemberState): string {
    const series = seriesOf(deployedVersion ?? '') ?? '';
    const newest = [this.#ran.get(index) ?? series, series].sort(
      (a, b) => Number(b) - Number(a),
    )[0] as string;
    this.#ran.set(index, newest);
    return newest;
  }

  #percent(index: number): number {
    return Math.round(100 - (100 * (this.#syncing.get(index) ?? 0)) / (this.syncPasses + 1));
  }

  /** Operations asked for. */
  requests: readonly OperationRequest[] = [];
  fcv = '8.0';
  authority: CaInfo | null = null;
  /** Servers that take a certificate only by a restart. */
  refusesOnline = false;
  /** The platform's volumes grow. */
  grows = false;
  /** Overrides the certificate fingerprints that members report, by index. */
  readonly presents = new Map<number, string>();
  /** Members whose process ends as soon as it starts, though their agent reports them. */
  crashing = new Set<number>();

  /** Runs one reconcile, and returns its steps or waits. */
  pass(): string {
    this.now += 1000;
    this.#copy();
    const o = this.reading();
    this.state = advance(this.state, this.desired, o, this.now);
    const p = plan(o, this.desired, this.state, this.now);
    const step = p.act?.steps[0];
    if (step === undefined)
      return p.blocks[0] ? `blocked ${p.blocks[0].by}` : p.waits[0] ? `wait ${p.waits[0].on}` : 'converged';
    const disruptive =
      p.act?.steps.filter((x) => ['reload', 'upgrade', 'stepDown', 'reconfig'].includes(x.kind)) ?? [];
    expect(disruptive.length, 'S2: one disruptive step').toBeLessThan(2);
    for (const one of p.act?.steps ?? []) {
      // As in the executor, the guard sees the state with the step's intent.
      const intended = startStep(this.state, one, 'intent', this.now);
      expect(guard(one, o, this.desired, intended, this.now, 'intent'), one.kind).toBeNull();
      this.perform(one);
    }
    if (step.kind === 'setFcv' || step.kind === 'setSuspend')
      return `${step.kind} ${step.kind === 'setFcv' ? step.version : step.suspend}`;
    return step.kind === 'reconfig' ? step.change : `${step.kind} ${'member' in step ? step.member : ''}`;
  }

  /** Members that are up copy a part of the data. */
  #copy(): void {
    for (const [index, left] of this.#syncing) {
      const member = this.state.members.find((m) => m.index === index);
      if (member === undefined || !this.isIn(member)) this.#syncing.delete(index);
      else if (this.isUp(member) && this.primary() !== null)
        left <= 1 ? this.#syncing.delete(index) : this.#syncing.set(index, left - 1);
    }
  }

  #joined(config: ReplSetConfig): void {
    for (const member of this.state.members) {
      const isNew = !this.isIn(member) && config.members.some((r) => r.host === memberHost(member));
      if (isNew && this.syncPasses > 0) this.#syncing.set(member.index, this.syncPasses);
    }
  }

  /** Applies the step's own prediction. Only faults and elections are modelled here. */
  perform(planned: Step): void {
    const step = this.#placed(planned);
    const id = `s${this.now}`;
    if (step.kind === 'rotateCertificate' && this.refusesOnline) {
      const outcome = { kind: 'failed', code: 'CertificateNotTaken', message: 'no', retry: 'later' } as const;
      this.state = applyOutcome(startStep(this.state, step, id, this.now), step, id, outcome, this.now);
      return;
    }
    const before = { state: this.state, desired: this.desired, observed: this.reading() };
    const { state, desired, observed, configs } = predictStep(before, step, id, this.now);
    this.state = state;
    this.desired = desired;
    const config = configs?.[this.config._id];
    if (config !== undefined) {
      expect(config.version).toBe(this.config.version + 1);
      this.#joined(config);
      this.config = config;
    }
    if (id in observed.operations)
      this.state = advance(state, desired, { ...before.observed, operations: observed.operations }, this.now);
    if (step.kind === 'withholdData')
      this.#withheld.set(step.member, { code: step.code, message: step.message });
    if (step.kind === 'serveData' || step.kind === 'resetData') this.#withheld.delete(step.member);
    if (step.kind === 'setFcv') this.fcv = step.version;
    if (step.kind === 'stepDown') this.#stepDown(step.member);
    const modes = this.state.members.flatMap((m): TlsMode[] =>
      m.activated === null ? [] : [m.activated.tlsMode],
    );
    const places = modes.map((m) => ['disabled', 'allowTLS', 'preferTLS', 'requireTLS'].indexOf(m));
    expect(Math.max(...places) - Math.min(...places), `S12: ${modes.join()}`).toBeLessThan(2);
  }

  #placed(step: Step): Step {
    if (step.kind !== 'import' || this.hosts !== null) return step;
    const host = `db${Number(step.member.split('-').at(-1)) + 1}`;
    return { ...step, placement: { portFixed: false, ...step.placement, host, address: host, port: 27017 } };
  }

  #stepDown(name: string): void {
    const former = this.state.members.find((m) => m.name === name)?.index ?? -1;
    const elected = this.state.members.find(
      (m) =>
        m.index !== former &&
        m.stage !== 'removing' &&
        this.isUp(m) &&
        this.states[m.index] !== null &&
        this.config.members.some((r) => r.host === memberHost(m) && r.priority > 0),
    );
    this.states[former] = 'SECONDARY';
    this.states[elected?.index ?? former] = 'PRIMARY';
  }

  toTheEnd(limit = 60): string[] {
    for (let i = 0; i < limit; i++) {
      const line = this.pass();
      if (line === 'converged' || line.startsWith('blocked')) return [...this.lines, line];
      this.lines.push(line);
    }
    return [...this.lines, 'did not converge'];
  }

  private stateOf(member: MemberState): MemberStateName | null {
    if (this.lostHosts.has(member.host ?? '')) return null;
    if (this.#syncing.has(member.index)) return 'STARTUP2';
    const told = this.states[member.index];
    if (told !== undefined) return told;
    return this.isIn(member) ? 'SECONDARY' : 'STARTUP';
  }

  private isIn(member: MemberState): boolean {
    return this.config.members.some((row) => row.host === memberHost(member));
  }

  private outsider(m: ObservedMember, record: MemberState): ObservedMember {
    const database = {
      ...(facts(record).database as Extract<DatabaseFacts, { kind: 'reachable' }>),
      binaryVersion: record.deployedVersion ?? '',
    };
    return {
      ...m,
      facts: { ...facts(record), configVersion: record.activated?.configVersion ?? 0, database },
    };
  }
}

/** Checks a storage from every host that uses it, because each has its own route, proxy and CAs. */

import { DAY, type Millis, SECOND } from '../../../../../base/units.ts';
import { within } from '../../../../../base/within.ts';
import { type FailingHost, isUsableStorage } from '../../../../../model/kinds/backupStorage.ts';
import type { StorageTarget } from '../../../../../protocol/storage.ts';
import type { StorageResult } from '../../../../../protocol/storageCommands.ts';
import { NOT_MOUNTED } from '../../../../plan/protection/backup/mounts.ts';
import type { StorageObject, StorageUser } from '../catalog/objects.ts';
import type { ReconcilerDeps } from '../observe.ts';
import { mayHoldOtherTypes } from '../snapshots/storageSnapshots.ts';
import { type HostResult, type HostVerdict, hostVerdict } from './hostVerdict.ts';
import { storageHosts } from './storageHosts.ts';
import type { Survey } from './storageIdentity.ts';
import { passwordSecretOf } from './storages.ts';

/** A host that has passed is asked again after this time. */
const PASS_KEPT: Millis = 7 * DAY;

/** How many hosts check a storage at once. They may share their link with the oplog archive, and an SFTP server limits its connections. */
const parallelChecks = ({ type }: StorageTarget): number => (type === 'sftp' ? 1 : 2);
/** A new storage's check waits this long for its first result. */
const FIRST_WAIT: Millis = 12 * SECOND;

export interface HostInput {
  readonly object: StorageObject;
  /** The top of the storage. */
  readonly storage: StorageTarget;
  readonly users: readonly StorageUser[];
  readonly survey: Pick<Survey, 'seeing' | 'lacking'>;
  readonly hasBackups: boolean;
  /** The host on which a small file has just worked. The empty name stands for the control plane. */
  readonly checkedOn: string;
}

type Deps = Pick<ReconcilerDeps, 'storages' | 'clock'>;

const isRunning = (result: StorageResult): boolean =>
  result.ok && [result.trial?.own, result.trial?.restic].some((trial) => trial?.state === 'running');

/** A host's result. A mount that is missing or hangs does not count as a failure here, because other warnings report it. */
function resultOf(result: StorageResult): HostResult {
  if (!result.ok)
    return result.hanging || result.code === NOT_MOUNTED
      ? { state: 'works' }
      : { state: 'fails', client: 'Belay', message: result.message };
  const { own, restic } = result.trial ?? {};
  for (const [client, trial] of [
    ['Belay', own],
    ['restic', restic],
  ] as const)
    if (trial?.state === 'fails' || trial?.state === 'untested') return { ...trial, client };
  return { state: 'works' };
}

/** The results of one storage. A round outlasts the reconcile that starts it, because a trial on a slow link takes minutes. */
export class HostChecks {
  readonly #deps: Deps;
  readonly #changed: () => void;
  #revision = '';
  #results = new Map<string, { readonly result: HostResult; readonly at: Millis }>();
  #round: Promise<void> | null = null;

  /** `changed` is called when a result may change the storage's status. */
  constructor(deps: Deps, changed: () => void) {
    this.#deps = deps;
    this.#changed = changed;
  }

  /** Asks the hosts that are due, unless a round is running, and judges the results so far. */
  async verdict(input: HostInput): Promise<HostVerdict> {
    const { object, users, hasBackups } = input;
    const { status, metadata } = object;
    const revision = await this.#deps.storages.revision(object);
    if (revision !== this.#revision) this.stop();
    this.#revision = revision;
    const earlier = (status?.observedGeneration === metadata.generation && status.failingHosts) || [];
    const hosts = await this.#hostsOf(input, earlier);
    const round = this.#round ?? this.#startRound(input, hosts);
    const wasUsable = isUsableStorage(status);
    if (!wasUsable && !hasBackups)
      await within(this.#deps.clock, FIRST_WAIT, 'the trial', round).catch(() => {});
    const results = new Map(hosts.map((host) => [host, this.#results.get(host)?.result]));
    return hostVerdict({
      results,
      earlier,
      hasBackups,
      wasUsable,
      mayDoWithoutRestic: mayHoldOtherTypes(users),
    });
  }

  /** Forgets the results, and ends the round after its running commands. */
  stop(): void {
    this.#results = new Map();
    this.#round = null;
  }

  /** The connected hosts of the storage's databases. Until it has one, any host on which it works will do. */
  async #hostsOf(
    { storage, users, survey, checkedOn }: HostInput,
    earlier: readonly FailingHost[],
  ): Promise<readonly string[]> {
    const current = new Set(storageHosts({ users: users.filter(({ kind }) => kind === 'MongoDB') }));
    const connected = await this.#deps.storages.hostsFor({ kind: 'check', storage }, [...current]);
    const own = connected.filter((host) => current.has(host) && !survey.lacking.includes(host));
    if (own.length > 0) return own;
    const working = connected.find((host) => this.#results.get(host)?.result.state === 'works');
    const failing = connected.filter((name) => earlier.some(({ host }) => host === name));
    return working === undefined ? [...new Set([...failing, checkedOn])] : [working];
  }

  #startRound(input: HostInput, hosts: readonly string[]): Promise<void> {
    const [results, wanted] = [this.#results, new Set(hosts)];
    for (const host of results.keys()) if (!wanted.has(host)) results.delete(host);
    const due = hosts.filter((host) => this.#isDue(input, host));
    const lane = async (): Promise<void> => {
      for (let host = due.shift(); host !== undefined && results === this.#results; host = due.shift())
        await this.#ask(input, host);
    };
    this.#round = Promise.all(Array.from({ length: parallelChecks(input.storage) }, lane)).then(() => {
      if (results === this.#results) this.#round = null;
    });
    return this.#round;
  }

  #isDue({ storage, survey, checkedOn }: HostInput, host: string): boolean {
    const known = this.#results.get(host);
    const hasMissedMarker = !storage.readOnly && host !== checkedOn && !survey.seeing.includes(host);
    return (
      known?.result.state !== 'works' ||
      hasMissedMarker ||
      Math.abs(this.#deps.clock.now() - known.at) > PASS_KEPT
    );
  }

  /**
   * Has one host check the storage. A host that does not answer keeps its last result. The agent itself
   * bounds the trial, and waits before each answer.
   */
  async #ask({ object, storage }: HostInput, host: string): Promise<void> {
    const { storages, clock } = this.#deps;
    const command = {
      kind: 'check',
      storage,
      withTrial: true,
      withRestic: passwordSecretOf(object) !== null,
    } as const;
    const check = (): Promise<StorageResult> =>
      host === '' ? storages.run(command, []) : storages.runOn(host, command);
    const results = this.#results;
    let answer: StorageResult | null;
    do answer = await check().catch(() => null);
    while (answer !== null && isRunning(answer) && results === this.#results);
    if (answer === null || results !== this.#results) return;
    const [before, result] = [results.get(host)?.result, resultOf(answer)];
    results.set(host, { result, at: clock.now() });
    const isNews = before ? before.state !== result.state : results.size === 1 || result.state !== 'works';
    if (isNews) this.#changed();
  }
}

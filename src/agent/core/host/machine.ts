/** Keeps the facts by which a control plane tells the host from a copy of it, and the mark of a copy. See decision 66. */

import { randomUUID } from 'node:crypto';
import { existsSync } from 'node:fs';
import { hostname, uptime } from 'node:os';
import { isLocalBridge } from '../../../base/address.ts';
import { attempt, succeeds } from '../../../base/attempt.ts';
import type { Clock } from '../../../base/clock.ts';
import type { Log } from '../../../base/log.ts';
import { waitingPeriod } from '../../../base/periods.ts';
import { type Millis, SECOND } from '../../../base/units.ts';
import type { AgentMachine } from '../../../channel/clientOptions.ts';
import { lookUpAll } from '../../../net/lookup.ts';
import type { HostWarning } from '../../../protocol/facts.ts';
import { type DuplicateMark, duplicateMark, type MachineFacts } from '../../../protocol/machines.ts';
import { number, object } from '../../../protocol/schema.ts';
import { bounded } from '../../../system/clock.ts';
import {
  backgroundWrite,
  derivedWrite,
  readJson,
  readText,
  removeQuietly,
  writeJson,
} from '../../../system/files.ts';
import { interfaceAddresses } from '../../../system/interfaces.ts';
import type { Layout } from '../layout.ts';
import type { Inventory } from './inventory.ts';

/** How long a started agent waits for a control plane, before it backs up without one. */
const ADMISSION_WAIT: Millis = waitingPeriod(30 * SECOND);
const READ_LIMIT: Millis = 2 * SECOND;

const newestData = object({ epoch: number, lastWriteAt: number });
export type NewestData = Pick<MachineFacts, 'epoch' | 'lastWriteAt'>;

interface Options {
  readonly layout: Layout;
  readonly clock: Clock;
  readonly log: Log;
  /** The address that new members get. */
  readonly address: string;
  readonly inventory: Pick<Inventory, 'services'>;
  readonly readMembers: () => readonly Promise<NewestData>[];
  /** Called when `mark` has changed. */
  readonly marked: () => void;
  /** Called when `mayBeCopy` has ended. */
  readonly confirmed: () => void;
}

const ownAddresses = (): readonly string[] =>
  interfaceAddresses()
    .flatMap(({ name, ip }) => (name === 'lo' || isLocalBridge(name) ? [] : ip))
    .sort();

export class Machine implements AgentMachine {
  readonly session: string = randomUUID();
  /** Present while another machine is the host. */
  mark: DuplicateMark | null;
  /** The agent has just started, and no control plane has compared its machine with the host yet. */
  mayBeCopy = true;
  readonly #options: Options;
  readonly #hasStoredSession: boolean;
  #isMarkStored: boolean;
  /** It never decreases, so a deleted database does not make a copy that still has it seem newer. */
  #newest: NewestData;
  #hasAddress = false;

  constructor(options: Options) {
    const { layout } = options;
    this.#options = options;
    this.mark = duplicateMark.safeParse(readJson(layout.duplicate)).data ?? null;
    this.#isMarkStored = this.mark !== null;
    this.#newest = newestData.safeParse(readJson(layout.newestData)).data ?? { epoch: 0, lastWriteAt: 0 };
    this.#hasStoredSession = wrote(() => derivedWrite(layout.session, this.session));
    this.#awaitAdmission();
  }

  facts(): MachineFacts {
    const { layout } = this.#options;
    const latest = this.#hasStoredSession ? attempt(() => readText(layout.session), null) : null;
    return {
      session: this.session,
      hostname: hostname(),
      addresses: ownAddresses(),
      ...this.#newest,
      hasAddress: this.#hasAddress,
      machineUptime: uptime() * SECOND,
      agentUptime: process.uptime() * SECOND,
      markFile: layout.duplicate,
      ...(this.mark && { lostTo: this.mark.lostTo }),
      ...(latest !== null && latest !== this.session && { hasSuccessor: true }),
    };
  }

  /** A member keeps the address that it was created with, because its replica set, its certificate and its clients have it. */
  get warnings(): readonly HostWarning[] {
    const { address, inventory } = this.#options;
    return [...new Set(inventory.services().map((service) => service.address))]
      .filter((earlier) => earlier !== address)
      .map((earlier) => ({
        code: 'AddressChanged',
        message: `the host's address is now ${address}, but members were created with ${earlier}, and keep it`,
        fix: `let ${earlier} lead to this host, and start the agent with --address ${earlier}; or replace those members with belay replace`,
      }));
  }

  async read(): Promise<MachineFacts> {
    const { clock, readMembers } = this.#options;
    const readings = readMembers().map(async (reading) => this.#note(await reading));
    await succeeds(bounded(clock, Promise.allSettled([...readings, this.#lookUpAddress()]), READ_LIMIT));
    return this.facts();
  }

  /** Called periodically. A user ends the mark by deleting its file. */
  look(): void {
    if (this.#isMarkStored && !existsSync(this.#options.layout.duplicate)) this.#unmark();
    void this.read();
  }

  admitted({ lostTo }: MachineFacts): void {
    // Another control plane may have marked the machine since that hello.
    if (lostTo !== undefined && lostTo === this.mark?.lostTo) this.#unmark();
    this.#confirm();
  }

  markDuplicate(mark: DuplicateMark): void {
    const { layout, log, marked } = this.#options;
    if (this.mark?.lostTo === mark.lostTo) return;
    log.error('stopping the members; their data is kept', { reason: mark.message });
    this.mark = mark;
    // On a full disk the members stop all the same, and the next agent is told again.
    this.#isMarkStored = wrote(() => writeJson(layout.duplicate, mark));
    marked();
  }

  #unmark(): void {
    removeQuietly(this.#options.layout.duplicate);
    this.mark = null;
    this.#isMarkStored = false;
    this.#awaitAdmission();
    this.#options.marked();
  }

  #awaitAdmission(): void {
    const { clock } = this.#options;
    this.mayBeCopy = true;
    clock.at(clock.now() + ADMISSION_WAIT, () => this.#confirm());
  }

  #confirm(): void {
    if (!this.mayBeCopy) return;
    this.mayBeCopy = false;
    this.#options.confirmed();
  }

  #note({ epoch, lastWriteAt }: NewestData): void {
    const known = this.#newest;
    if (epoch <= known.epoch && lastWriteAt <= known.lastWriteAt) return;
    this.#newest = {
      epoch: Math.max(epoch, known.epoch),
      lastWriteAt: Math.max(lastWriteAt, known.lastWriteAt),
    };
    backgroundWrite(this.#options.layout.newestData, JSON.stringify(this.#newest));
  }

  async #lookUpAddress(): Promise<void> {
    const { inventory } = this.#options;
    const found = await lookUpAll(inventory.services()[0]?.address ?? this.#options.address);
    const own = ownAddresses();
    this.#hasAddress = found.some(({ address }) => own.includes(address));
  }
}

const wrote = (write: () => void): boolean =>
  attempt(() => {
    write();
    return true;
  }, false);

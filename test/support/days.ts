/** Lets a day pass in seconds. libfaketime moves the clocks of Belay and of MongoDB 7.0 forward, as if the machine had been suspended. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Millis, SECOND } from '../../src/base/units.ts';
import { objectPath } from '../../src/cli/core/connection/client.ts';
import { DAILY_SCHEDULE } from '../../src/mongodb/plan/protection/backup/desired.ts';
import { Controls } from '../life/site/controls.ts';
import { startWithoutPbm } from './archive.ts';
import { Backups } from './backups.ts';
import type { Database } from './database.ts';
import { MONGODB_7, MONGODB_DIR } from './mongodb.ts';
import type { Stack } from './stack.ts';

/** The first jump ends this long before the night, so that the archive reaches the new time first. */
const BEFORE_NIGHT: Millis = 45 * SECOND;
/** A process reads its clock file once a second. */
const CLOCK_DELAY: Millis = 1.2 * SECOND;
/** The control plane follows a jump at once only if the time since the boot has jumped too. */
const UPTIME_FOLLOWS_CLOCK = `--import="data:text/javascript,import os from 'node:os';import m from 'node:module';const boot=Date.now()/1e3-os.uptime();os.uptime=()=>Date.now()/1e3-boot;m.syncBuiltinESMExports()"`;

export class Days {
  readonly #directory = mkdtempSync(`${tmpdir()}/belay-clock-`);
  readonly #controls = new Controls(this.#directory, ['agent', 'mongod'], []);
  #offset: Millis = 0;
  stack!: Stack;

  /** The stack has the agent `local`, and the BackupStorage `disk`. */
  static async start(): Promise<Days> {
    const days = new Days();
    const [real, bin] = [`${MONGODB_DIR}/${MONGODB_7}/bin`, `${days.#controls.builds}/${MONGODB_7}/bin`];
    const variables = Object.entries(days.#controls.environment('mongod')).map(
      ([name, value]) => `${name}="${value}"`,
    );
    mkdirSync(bin, { recursive: true });
    for (const program of ['mongod', 'mongos'])
      writeFileSync(
        `${bin}/${program}`,
        `#!/bin/sh\nexport ${variables.join(' ')}\nexec "${real}/${program}" "$@"\n`,
        { mode: 0o755 },
      );
    const environment = { ...days.#controls.environment('agent'), NODE_OPTIONS: UPTIME_FOLLOWS_CLOCK };
    days.stack = await startWithoutPbm([], environment);
    await days.stack.startAgent('local', { binDir: days.#controls.builds });
    return days;
  }

  /** The time on the shared clock. The calling process keeps the real one. */
  get now(): Millis {
    return Date.now() + this.#offset;
  }

  /** Belay's clock goes first, because it would take the oplog of a later time for that of a wrong clock. */
  async #skipTo(time: Millis): Promise<void> {
    const skipped = Math.floor((time - this.now) / SECOND) * SECOND;
    if (skipped < 10 * SECOND) return;
    this.#offset += skipped;
    for (const clock of ['agent', 'mongod']) {
      this.#controls.setClock(clock, this.#offset);
      await sleep(CLOCK_DELAY);
    }
  }

  /** Skips to the next night, and waits for its snapshot or for the proof in its place. */
  async passNight(db: Database): Promise<'snapshot' | 'proof'> {
    const backups = new Backups(db);
    const { schedules } = await backups.untilSummary(({ schedules }) => schedules.length > 0);
    const night = Date.parse(schedules.find(({ name }) => name === DAILY_SCHEDULE)?.next ?? '');
    await this.#skipTo(night - BEFORE_NIGHT);
    await backups.untilSummary(
      ({ archive }) => Date.parse(archive?.savedUntil ?? '') >= night - BEFORE_NIGHT,
    );
    await this.#skipTo(night);
    // The planner's timers do not follow the jump, so a change of the object wakes it.
    const body = {
      apiVersion: 'belay.dev/v1',
      kind: 'MongoDB',
      metadata: { name: db.name, annotations: { night: String(night) } },
    };
    await this.stack.server.api.request('PATCH', objectPath('mongodb', 'default', db.name), { body });
    // An idle database's last write can be some seconds older than its snapshot.
    const isNew = (time = ''): boolean => Date.parse(time) >= night - BEFORE_NIGHT;
    const { lastSuccessful } = await backups.untilSummary(
      ({ lastSuccessful: last, proof }) =>
        isNew(last?.provenUntil ?? last?.restoreTo) &&
        proof?.backup === last?.name &&
        proof?.state === 'Proven',
    );
    return isNew(lastSuccessful?.restoreTo) ? 'snapshot' : 'proof';
  }

  async stop(): Promise<void> {
    await this.stack?.stop();
    rmSync(this.#directory, { recursive: true, force: true });
  }
}

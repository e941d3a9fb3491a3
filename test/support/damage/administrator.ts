/** A user who does only what the status advises, with the real command line. */
import { appendFileSync } from 'node:fs';
import path from 'node:path';
import { setTimeout } from 'node:timers/promises';
import type { MongoDBStatus } from '../../../src/model/index.ts';
import { type AdvisedRemedy, nextRemedy } from './follow.ts';
import type { Site } from './site.ts';

/** How long advice must stand before it is followed. */
const READING_TIME = { safe: 1_000, losesData: 8_000 };
const REPEAT_AFTER = 45_000;

/** The flags with which a command neither asks nor waits. */
const FLAGS: Readonly<Record<string, readonly string[]>> = {
  DeclareHostLost: ['--yes'],
  RestoreBackup: ['--yes', '--no-wait'],
  UndoRestore: ['--yes', '--no-wait'],
  CancelBackup: [],
  DeleteRestore: ['--yes'],
  RestartMigration: ['--yes'],
  DeleteDatabase: ['--yes', '--no-wait'],
};

const keyOf = ({ action, command, host }: AdvisedRemedy): string => command ?? `${action} ${host}`;

export class Administrator {
  readonly followed: string[] = [];
  readonly #site: Site;
  readonly #database: string;
  readonly #lines: string[] = [];
  readonly #doneAt = new Map<string, number>();
  readonly #began = Date.now();

  constructor(site: Site, database: string) {
    this.#site = site;
    this.#database = database;
  }

  /** Also written to the stack's directory, which BELAY_KEEP preserves. */
  note(text: string): void {
    if (this.#lines.at(-1)?.endsWith(text)) return;
    this.#lines.push(`${Math.round((Date.now() - this.#began) / 1000)} s ${text}`);
    appendFileSync(path.join(this.#site.stack.dir, 'recovery.log'), `${this.#lines.at(-1)}\n`);
  }

  /** `status` is null once the database is deleted. Fails when the status has said nothing new for the stack's patience. */
  async followUntil(reached: (status: MongoDBStatus | null) => boolean | Promise<boolean>): Promise<void> {
    const { stack } = this.#site;
    const firstSeen = new Map<string, number>();
    const news = new Set<string>();
    for (let progressAt = Date.now(); ; await setTimeout(500)) {
      const status = ((await stack.object('mongodb', this.#database))?.status ??
        null) as MongoDBStatus | null;
      if (await reached(status)) return;
      const line = `${status?.phase}: ${status?.now ?? status?.message} [${status?.remedies?.map(({ action }) => action) ?? ''}]`;
      this.note(line);
      const gist = line.replace(/\d+/g, '');
      if (!news.has(gist)) progressAt = Date.now();
      news.add(gist);
      if (Date.now() - progressAt > stack.patience)
        throw new Error(
          `dead end:\n${this.#lines.slice(-25).join('\n')}\n${JSON.stringify(status?.members)}`,
        );
      const remedy = nextRemedy(status, (one) => this.#canDo(one));
      if (remedy === undefined) continue;
      const since = firstSeen.get(keyOf(remedy)) ?? Date.now();
      firstSeen.set(keyOf(remedy), since);
      if (
        Date.now() - since <
        READING_TIME[remedy.losesData && remedy.action !== 'DeclareHostLost' ? 'losesData' : 'safe']
      )
        continue;
      const alike = status?.remedies?.filter((one) => one.action === remedy.action && this.#canDo(one)) ?? [];
      await Promise.all(
        [...new Map(alike.map((one) => [keyOf(one), one])).values()].map((one) => this.#follow(one)),
      );
      firstSeen.clear();
    }
  }

  #canDo(remedy: AdvisedRemedy): boolean {
    const { action, host = '' } = remedy;
    if (action === 'StartAgent') return !this.#site.lost.has(host) && !this.#site.runsAgent(host);
    if (action === 'FreeDisk') return this.#site.isFull(host);
    if (action === 'DeclareHostLost' && !this.#site.lost.has(host)) return false;
    return Date.now() - (this.#doneAt.get(keyOf(remedy)) ?? 0) > REPEAT_AFTER;
  }

  async #follow(remedy: AdvisedRemedy): Promise<void> {
    const { action, host = '', command = '' } = remedy;
    this.note(`> ${keyOf(remedy)}`);
    this.followed.push(action);
    if (action === 'StartAgent') return this.#site.startAgent(host);
    if (action === 'FreeDisk') return this.#site.freeDisk(host);
    if (action === 'AddHost') return this.#site.addHosts(1);
    const { code, err } = await this.#site.stack.belay([
      ...command.split(' ').slice(1),
      ...(FLAGS[action] ?? ['--no-wait']),
    ]);
    if (code === 0) this.#doneAt.set(keyOf(remedy), Date.now());
    else this.note(`refused: ${err.trim()}`);
  }
}

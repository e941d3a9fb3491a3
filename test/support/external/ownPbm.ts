/** A PBM installation that Belay did not make: plain pbm-agent processes beside the members of an external replica set. */
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { promisify } from 'node:util';
import type { Document } from 'mongodb';
import { expect, vi } from 'vitest';
import { killChild } from '../hosts.ts';
import { pbmBuild } from '../pbm.ts';
import { PATIENCE } from '../stack.ts';
import type { ExternalMember, ExternalSet, UserOptions } from './replicaSet.ts';

const POLL = { timeout: PATIENCE, interval: 1000 };

export class OwnPbm {
  readonly storage: string;
  readonly #set: ExternalSet;
  readonly #login: UserOptions;
  #agents: ChildProcess[] = [];

  constructor(set: ExternalSet, login: UserOptions) {
    this.#set = set;
    this.#login = login;
    this.storage = path.join(set.dir, 'pbm');
  }

  #environment(PBM_MONGODB_URI: string): NodeJS.ProcessEnv {
    return { ...process.env, PBM_MONGODB_URI, AWS_EC2_METADATA_DISABLED: 'true' };
  }

  async run(...args: readonly string[]): Promise<Document> {
    const env = this.#environment(this.#set.uri(this.#login));
    const pbm = path.join((await pbmBuild()).directory, 'pbm');
    return JSON.parse((await promisify(execFile)(pbm, [...args, '-o', 'json'], { env })).stdout);
  }

  async startAgents(members: readonly ExternalMember[] = this.#set.members): Promise<void> {
    const agent = path.join((await pbmBuild()).directory, 'pbm-agent');
    const { user, pwd } = this.#login;
    for (const { host } of members) {
      const env = this.#environment(`mongodb://${user}:${pwd}@${host}/?authSource=admin`);
      this.#agents.push(spawn('setpriv', ['--pdeathsig', 'KILL', agent], { env, stdio: 'ignore' }));
    }
  }

  async stopAgents(): Promise<void> {
    await Promise.all(this.#agents.splice(0).map((agent) => killChild(agent)));
  }

  /** Configures PBM, takes a backup and saves the oplog. Returns the backup's name. */
  async install(): Promise<string> {
    mkdirSync(this.storage);
    const file = path.join(this.#set.dir, 'pbm.json');
    const storage = { type: 'filesystem', filesystem: { path: this.storage } };
    writeFileSync(file, JSON.stringify({ storage, pitr: { oplogSpanMin: 0.05 } }));
    await this.run('config', '--file', file);
    await this.startAgents();
    const healthy = async (): Promise<boolean> =>
      (await this.run('status', '-s', 'cluster'))['cluster'][0].nodes.every(({ ok }: Document) => ok);
    await vi.waitFor(async () => expect(await healthy()).toBe(true), POLL);
    const { name } = await this.run('backup');
    await vi.waitFor(async () => expect(await this.backups()).toEqual([name]), POLL);
    await this.run('config', '--set', 'pitr.enabled=true');
    return name;
  }

  async backups(): Promise<readonly string[]> {
    const { snapshots } = await this.run('list');
    return (snapshots ?? [])
      .filter(({ status }: Document) => status === 'done')
      .map(({ name }: Document) => name);
  }

  /** Waits until the saved oplog reaches the present, and returns the number of its ranges. */
  async savesOplog(): Promise<number> {
    const now = Date.now() / 1000;
    const ranges = async (): Promise<readonly Document[]> => (await this.run('list'))['pitr']?.ranges ?? [];
    await expect.poll(async () => (await ranges()).at(-1)?.['range'].end ?? 0, POLL).toBeGreaterThan(now);
    return (await ranges()).length;
  }
}

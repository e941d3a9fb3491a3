/** One member's pbm-agent process, and the CLI with the same connection settings. The process outlives the agent. */

import type { ChildProcess } from 'node:child_process';
import { createHash } from 'node:crypto';
import { appendFileSync, realpathSync, renameSync, statSync, truncateSync } from 'node:fs';
import { basename, delimiter, dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { inheritedEnvironment, toolCas } from '../../../../backup/storage/environment.ts';
import { backoff } from '../../../../base/backoff.ts';
import { commandLine } from '../../../../base/commandLine.ts';
import { asBelayError } from '../../../../base/error.ts';
import type { Redactor } from '../../../../base/redact.ts';
import { type Bytes, formatBytes, MIB, MINUTE, type Millis, SECOND } from '../../../../base/units.ts';
import type { PbmBuild } from '../../../../install/pbm/installer.ts';
import { pbmRefusal } from '../../../../model/mongodb/pbm/support.ts';
import type { BackupKind } from '../../../../model/mongodb/series.ts';
import type { BackupFacts } from '../../../../protocol/backups.ts';
import type { Login } from '../../../../protocol/goalConfig.ts';
import type { PbmFacts } from '../../../../protocol/pbm/contract.ts';
import {
  derivedWrite,
  makeFolder,
  PRIVATE,
  readJson,
  readTail,
  readText,
  removeQuietly,
  writeJson,
} from '../../../../system/files.ts';
import { oomKills } from '../../../../system/memory.ts';
import { watchMemory } from '../../../../system/memoryBudget.ts';
import { findByConfig, identify, isAlive, type ProcessIdentity } from '../../../../system/procfs.ts';
import type { Endpoint } from '../../../core/database/mongo.ts';
import { launch, signal } from '../../../core/process/launch.ts';
import { runPbm } from './cli.ts';
import { Confinement } from './confinement.ts';
import { KeyFile } from './keyFile.ts';
import {
  agentEnvironment,
  allowAllCpus,
  anonymousBytes,
  MORE_MEMORY,
  onFewCpus,
  threadsWithin,
} from './memory.ts';

const STOP_TIMEOUT: Millis = 5 * SECOND;
const START_TIMEOUT: Millis = 2 * MINUTE;
const RESTART_CAP: Millis = 10 * SECOND;
const MAX_LOG = 16 * MIB;
/** pbm-agent ignores the commands queued before it prints this. */
const LISTENING = 'listening for the commands';
const PLANNED_EXIT = '<nil>';
const MONGOD_FAILED = /mongod process: ((?:exit status|signal:) .*?)[, ]*$/m;
const IDLE_MEMORY: Bytes = 64 * MIB;

export const mongodFailureIn = (log: string): string | null => MONGOD_FAILED.exec(log)?.[1] ?? null;

/** The files that the inherited variables name. A token file is replaced when it is renewed, so its directory is needed. */
const credentialFiles = (): readonly string[] => [
  join(process.env['HOME'] ?? '/', '.aws'),
  ...Object.entries(inheritedEnvironment()).flatMap(([name, value]) => {
    if (!/_(FILE|DIR)$/.test(name)) return [];
    return name.endsWith('TOKEN_FILE') ? dirname(value) : value.split(delimiter);
  }),
];

/** A change restarts pbm-agent, which reads all of these once. */
interface Settings {
  readonly endpoint: Endpoint;
  /** A name in the member's certificate, if it may lack 127.0.0.1. */
  readonly host?: string | undefined;
  /** The member has left localhost. pbm-agent reads the member's name only when it starts. */
  readonly renamed?: true;
  readonly login: Login;
  readonly storageCaPem: string;
  readonly mongodVersion: string;
  /** Only their presence needs a restart. */
  readonly storagePaths?: readonly string[] | undefined;
  /** PBM reads its S3 keys from `keyFile`. */
  readonly hasKeyFile?: true;
  /** A change waits until PBM is idle. */
  readonly budget: Bytes;
  /** During a physical restore, the cache of the mongod that PBM runs. pbm-agent exits when that restore ends. */
  readonly restoreCacheGb?: number;
}

interface Run {
  /** Absent for a process that an earlier release started. */
  readonly budget?: Bytes;
  readonly hash: string;
  readonly build: PbmBuild;
  readonly since: Millis;
  readonly listening: boolean;
  readonly unconfined?: string;
}

interface PbmProcessOptions {
  readonly directory: string;
  readonly install: (mongodVersion: string, progress: (message: string) => void) => Promise<PbmBuild>;
  /** The path of mongod, which a physical restore runs. */
  readonly mongod: () => Promise<string>;
}

export class PbmProcess {
  status: Pick<PbmFacts, 'agent' | 'message'> = { agent: 'starting', message: '' };
  /** The last time that the process was killed for lack of memory. */
  shortage: { readonly at: Millis; readonly message: string } | null = null;
  /** How the mongod that this process ran for a physical restore has failed. */
  mongodFailure: string | null = null;
  readonly keyFile: KeyFile;
  #oomKills = 0;
  #stopWatch = (): void => {};
  readonly #options: PbmProcessOptions;
  readonly #redactor: Redactor;
  readonly #confinement: Confinement;
  readonly #signal: AbortSignal;
  #process: ProcessIdentity | null;
  #run: Run | null;
  #installed: PbmBuild | null = null;
  #mongodVersion = '';
  #installing = false;
  #failures = 0;
  /** Null for a process that an earlier agent started. */
  #child: ChildProcess | null = null;
  #retryAt: Millis = 0;

  constructor(options: PbmProcessOptions, redactor: Redactor, closed: AbortSignal) {
    this.#options = options;
    this.#redactor = redactor;
    this.#confinement = new Confinement(options.directory);
    this.keyFile = new KeyFile(options.directory);
    this.#signal = closed;
    const config = this.#path('pbm-agent.yaml');
    this.#process = findByConfig(new Set([config])).get(config) ?? null;
    this.#run = readJson(this.#path('run.json')) as Run | null;
  }

  #path(name: string): string {
    return join(this.#options.directory, name);
  }

  get version(): string | null {
    return this.#run?.build.version ?? null;
  }

  get confinementFacts(): Pick<BackupFacts, 'unconfined'> {
    return this.#run?.unconfined === undefined ? {} : { unconfined: this.#run.unconfined };
  }

  get ready(): boolean {
    return this.status.agent === 'running' && this.alive;
  }

  get alive(): boolean {
    return this.#process !== null && isAlive(this.#process);
  }

  /** Notices an exit or the end of startup, and moves new output to the log. */
  observe(): void {
    this.#stopWatch();
    if (this.#process === null) return;
    if (!isAlive(this.#process)) {
      // The exit status arrives a moment after the process ends.
      if (this.#child?.exitCode === null && this.#child.signalCode === null) return;
      // A failed physical restore leaves its mongod in the process group.
      signal(this.#process.pid, 'SIGKILL');
      this.#process = null;
      const last = this.#drain().trim().split('\n').at(-1) ?? '';
      const reason = /Exit: (.*)/.exec(last)?.[1] ?? `see ${this.#path('pbm-agent.log')}`;
      const killed = this.#child?.signalCode;
      if (killed === 'SIGKILL' && oomKills('cgroup') > this.#oomKills)
        this.#lackedMemory('was killed by the kernel');
      else if (reason === PLANNED_EXIT) this.status = { agent: 'starting', message: '' };
      else this.fail(`pbm-agent ${killed ? `was killed by ${killed}` : 'exited'}: ${reason}`);
    } else if (this.#run === null || this.#run.listening) this.#drain();
    else if (readText(this.#path('output'))?.includes(LISTENING)) {
      this.#failures = 0;
      allowAllCpus(this.#process.pid);
      this.#record({ ...this.#run, listening: true });
    } else if (Date.now() - this.#run.since > START_TIMEOUT) signal(this.#process.pid, 'SIGKILL');
    this.#watchMemory();
  }

  /** Killing an idle pbm-agent would free little, and would interrupt the saved oplog. */
  #watchMemory(): void {
    const running = this.#process;
    if (running === null) return;
    this.#stopWatch = watchMemory((reason) => {
      const used = anonymousBytes(running.pid);
      if (this.#signal.aborted || used < IDLE_MEMORY || !isAlive(running)) return;
      signal(running.pid, 'SIGKILL');
      this.#process = null;
      this.#lackedMemory(`was ${reason}, when it used ${formatBytes(used)}`);
    });
  }

  #lackedMemory(how: string): void {
    const message = `pbm-agent ran out of memory and ${how}; ${MORE_MEMORY}`;
    this.shortage = { at: Date.now(), message };
    this.fail(message);
  }

  /** Takes one step towards a listening pbm-agent with these settings. A restart for a new mount or budget waits for `mayRestart`. */
  async converge(settings: Settings, mayRestart: () => Promise<boolean>): Promise<void> {
    this.#mongodVersion = settings.mongodVersion;
    const { storagePaths } = settings;
    const hash = createHash('sha256')
      .update(
        JSON.stringify([
          { ...settings, storagePaths: storagePaths && [], budget: undefined },
          settings.login.password.reveal(),
        ]),
      )
      .digest('hex');
    if (this.#process !== null && this.#run?.hash === hash) {
      if (!this.#run.listening) return;
      const confined = storagePaths && this.#run.unconfined === undefined;
      const hasMounts = !confined || (await this.#confinement.update(this.#process.pid, storagePaths));
      const hasBudget = (this.#run.budget ?? settings.budget) === settings.budget;
      if ((hasMounts && hasBudget) || !(await mayRestart())) {
        this.status = { agent: 'running', message: '' };
        return;
      }
    }
    if (this.#process !== null) {
      this.status = { agent: 'starting', message: '' };
      await this.stop();
    }
    if (Date.now() < this.#retryAt) return;
    if (this.#installed === null) this.#install();
    else await this.#start(settings, hash, this.#installed);
  }

  fail(message: string, cap: Millis = RESTART_CAP): void {
    this.status = { agent: 'failed', message: this.#redactor.message(message) };
    this.#retryAt = Date.now() + backoff(++this.#failures, SECOND, cap);
  }

  #install(): void {
    if (this.#installing) return;
    this.#installing = true;
    this.#options
      .install(this.#mongodVersion, (message) => {
        this.status = { agent: 'installing', message };
      })
      .then((build) => {
        this.#installed = build;
      })
      .catch((error: unknown) => {
        const { message, fix } = asBelayError(error);
        this.fail(fix ? `${message}; ${fix}` : message, 5 * MINUTE);
      })
      .finally(() => {
        this.#installing = false;
      });
  }

  async #start(
    { endpoint, login, storageCaPem, storagePaths, budget, restoreCacheGb, host = '127.0.0.1' }: Settings,
    hash: string,
    build: PbmBuild,
  ): Promise<void> {
    // Each start looks for the executable again, since it may have been upgraded or removed.
    this.#installed = null;
    const bin = dirname(realpathSync(await this.#options.mongod()));
    const PATH = [restoreCacheGb && this.#wrapMongod(bin, restoreCacheGb), bin, process.env['PATH']]
      .filter(Boolean)
      .join(delimiter);
    const program = realpathSync(join(build.directory, 'pbm-agent'));
    const files = [program, bin, join(bin, '../lib'), ...credentialFiles()];
    const unconfined = storagePaths && (await this.#confinement.prepare(files, storagePaths));
    const [executable = program, ...args] = [
      ...onFewCpus(threadsWithin(budget)),
      ...(unconfined === null ? this.#confinement.command : []),
      program,
    ];
    this.#signal.throwIfAborted();
    const [user, password, db] = [login.user, login.password.reveal(), login.db].map(encodeURIComponent);
    const [ca, client] = [this.#path('ca.pem'), this.#path('client.pem')].map(encodeURIComponent);
    const mutual = endpoint.clientPem === undefined ? '' : `&tlsCertificateKeyFile=${client}`;
    const tls = endpoint.caPem === null ? '' : `&tls=true&tlsCAFile=${ca}${mutual}`;
    const uri = `mongodb://${user}:${password}@${host}:${endpoint.port}/?authSource=${db}${tls}`;
    derivedWrite(this.#path('ca.pem'), endpoint.caPem ?? '');
    derivedWrite(this.#path('client.pem'), endpoint.clientPem ?? '', PRIVATE);
    derivedWrite(this.#path('storage-ca.pem'), toolCas(storageCaPem));
    writeJson(this.#path('pbm-agent.yaml'), { 'mongodb-uri': uri }, PRIVATE, 'file');
    this.#oomKills = oomKills('cgroup');
    this.mongodFailure = null;
    this.#record({
      hash,
      build,
      budget,
      since: Date.now(),
      listening: false,
      ...(unconfined ? { unconfined } : {}),
    });
    const child = launch({
      executable,
      args: [...args, '--config', this.#path('pbm-agent.yaml')],
      output: this.#path('output'),
      environment: { ...this.#environment(), ...agentEnvironment(budget), PATH },
      limits: { memoryBytes: null, cpus: null },
      unit: `belay-pbm-${basename(dirname(this.#options.directory))}`,
    });
    child.once('error', (error) => this.fail(`cannot start pbm-agent: ${error.message}`));
    if (child.pid === undefined) return;
    this.#child = child;
    this.#process = identify(child.pid) ?? { pid: child.pid, startTicks: '', bootId: '' };
    if (this.status.agent !== 'failed') this.status = { agent: 'starting', message: '' };
  }

  /** PBM has no option for the cache, which would be half of the host's memory. Returns a directory for PATH. */
  #wrapMongod(bin: string, cacheGb: number): string {
    const command = commandLine(join(bin, 'mongod'), `--wiredTigerCacheSizeGB=${cacheGb}`);
    makeFolder(this.#path('bin'));
    derivedWrite(this.#path('bin/mongod'), `#!/bin/sh\nexec ${command} "$@"\n`, 0o700);
    return this.#path('bin');
  }

  #record(run: Run): void {
    writeJson(this.#path('run.json'), run, PRIVATE, 'nothing');
    this.#run = run;
  }

  #environment(): Record<string, string> {
    const ca = this.#path('storage-ca.pem');
    return {
      ...this.keyFile.applyTo(inheritedEnvironment()),
      ...(readText(ca) ? { SSL_CERT_FILE: ca } : {}),
    };
  }

  /** A pipe would break when the agent stops, so raw output passes through a private file. */
  #drain(): string {
    const text = this.#redactor.log(readTail(this.#path('output'), MIB));
    if (text === '') return text;
    this.mongodFailure ??= mongodFailureIn(text);
    const log = this.#path('pbm-agent.log');
    try {
      truncateSync(this.#path('output'));
      appendFileSync(log, text, { mode: PRIVATE });
      if (statSync(log).size > MAX_LOG) renameSync(log, `${log}.1`);
    } catch {
      // A full disk must not stop supervision.
    }
    return text;
  }

  async build(): Promise<PbmBuild> {
    return this.#run?.build ?? this.#options.install(this.#mongodVersion, () => {});
  }

  /** Why this PBM release could not restore these kinds of backup. */
  async unsupported(kinds: readonly BackupKind[]): Promise<string | null> {
    return pbmRefusal([(await this.build()).version], this.#mongodVersion, kinds);
  }

  /** `file` is written to a private file whose path becomes the last argument. */
  async cli(args: readonly string[], file?: object): Promise<string> {
    const path = this.#path('input.yaml');
    const config = readJson(this.#path('pbm-agent.yaml')) as Record<string, string> | null;
    const environment = { ...this.#environment(), PBM_MONGODB_URI: config?.['mongodb-uri'] ?? '' };
    if (file) writeJson(path, file, PRIVATE, 'nothing');
    try {
      return await runPbm(await this.build(), file ? [...args, path] : args, environment, this.#signal);
    } finally {
      removeQuietly(path);
    }
  }

  /** pbm-agent cleans up on SIGINT, but not on SIGTERM. */
  async stop(timeout: Millis = STOP_TIMEOUT): Promise<void> {
    const running = this.#process;
    if (running === null) return;
    for (const name of ['SIGINT', 'SIGKILL'] as const) {
      if (isAlive(running)) signal(running.pid, name);
      const deadline = Date.now() + timeout;
      while (isAlive(running) && Date.now() < deadline) await sleep(25);
    }
    this.#process = null;
    this.#drain();
  }
}

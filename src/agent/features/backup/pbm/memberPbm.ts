/** PBM as a backup method: its sidecar, its jobs, and the member's data files during a physical restore. */
import { asBelayError } from '../../../../base/error.ts';
import type { BackupGoal, BackupJob } from '../../../../protocol/backups.ts';
import type { MemberGoalConfig } from '../../../../protocol/goalConfig.ts';
import { isPbmJob, type PbmFacts } from '../../../../protocol/pbm/contract.ts';
import type { BackupMember, BackupMethod, Convergence, Session } from '../method.ts';
import type { JobResult, QueuedJob } from '../queue/queue.ts';
import { runPbmJob } from './jobs.ts';
import { KeptConfig } from './keptConfig.ts';
import { Sidecar } from './sidecar.ts';

export class MemberPbm implements BackupMethod {
  readonly #member: BackupMember;
  readonly #keptConfig: KeptConfig;
  /** Each session has its own, so the interrupted job of an earlier one cannot affect the next. */
  readonly #sidecars = new WeakMap<Session, Sidecar>();
  #restoresFiles = false;
  /** Present while the replica set configuration is put back after a physical restore. */
  #puttingBack: { readonly abort: AbortController; readonly ended: Promise<void> } | null = null;

  constructor(member: BackupMember) {
    this.#member = member;
    this.#keptConfig = new KeptConfig(member.directory);
  }

  get #ownsMongod(): boolean {
    return this.#restoresFiles || this.#puttingBack !== null;
  }

  get mongodHeldBecause(): string | undefined {
    return this.#ownsMongod ? 'mongod stays stopped while PBM restores its data files' : undefined;
  }

  follow({ physicalRestore = false }: BackupGoal): void {
    const ownedMongod = this.#ownsMongod;
    this.#restoresFiles = physicalRestore;
    if (this.#ownsMongod) return;
    if (this.#keptConfig.exists) {
      const abort = new AbortController();
      const ended = this.#member.jobs.run('putting the configuration back', () =>
        this.#putConfigBack(abort.signal),
      );
      this.#puttingBack = { abort, ended };
    } else if (ownedMongod) this.#member.released();
  }

  converge(session: Session, config: MemberGoalConfig): Promise<Convergence> {
    return this.#sidecarOf(session).converge(config);
  }

  run(session: Session, context: QueuedJob, job: BackupJob): Promise<JobResult> | undefined {
    if (!isPbmJob(job)) return undefined;
    const { access, collections, process } = this.#sidecarOf(session);
    const { cluster } = session;
    return runPbmJob({ ...context, access, collections, process, cluster, member: this.#member }, job);
  }

  refresh(session: Session): Promise<void> {
    return this.#sidecarOf(session).refresh();
  }

  facts(session: Session): PbmFacts {
    return this.#sidecarOf(session).facts;
  }

  async stop(session: Session | null): Promise<void> {
    this.#puttingBack?.abort.abort();
    await this.#puttingBack?.ended;
    if (session !== null) await this.#sidecarOf(session).stop();
  }

  forget(): void {
    this.#keptConfig.discard();
    this.#restoresFiles = false;
  }

  /** Leaves pbm-agent running. */
  close(): void {
    this.#puttingBack?.abort.abort();
  }

  #sidecarOf(session: Session): Sidecar {
    const sidecar = this.#sidecars.get(session) ?? new Sidecar(this.#member, session, this.#keptConfig);
    this.#sidecars.set(session, sidecar);
    return sidecar;
  }

  /** Puts the kept configuration back, and lets mongod start. After a failure, the restore sets its settings with a command. */
  async #putConfigBack(signal: AbortSignal): Promise<void> {
    const { config, database, mongod, dataPath, log, released } = this.#member;
    try {
      const executable = await mongod();
      const member = config();
      if (member === null || database()?.kind === 'reachable') this.#keptConfig.discard();
      else
        await this.#keptConfig.putBack(member, executable, dataPath(), signal).finally(() => {
          if (!signal.aborted) this.#keptConfig.discard();
        });
    } catch (error) {
      log.warn('cannot put the replica set configuration back', { error: asBelayError(error).message });
    }
    this.#puttingBack = null;
    if (!signal.aborted) released();
  }
}

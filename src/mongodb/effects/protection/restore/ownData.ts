/** Searches the storages for the data of a new database whose `spec.dataSource` is optional. */
import { asBelayError, check } from '../../../../base/error.ts';
import { definedFields } from '../../../../base/records.ts';
import type { DataSource } from '../../../../model/index.ts';
import { cacheGb } from '../../../../model/mongodb/cacheSize.ts';
import { volumeResult } from '../../../../protocol/comparison.ts';
import type { StepOf } from '../../../plan/core/decisions.ts';
import { retryOf } from '../../../plan/core/state.ts';
import { componentOf } from '../../../plan/core/topology.ts';
import type { RecoveryRefusal } from '../../../plan/protection/backup/catalog/recoverySource.ts';
import { copiesOf } from '../../../plan/protection/backup/destinations.ts';
import { run } from '../../core/commands.ts';
import type { Effect } from '../../core/effect.ts';
import { done, failed, member, type Work } from '../../core/work.ts';
import { type ListedCandidate, offerBackup } from '../backup/catalog/imports.ts';
import { repositoryOf } from '../backup/snapshots/jobs.ts';

/** The codes that mean an outage of a storage. A missing BackupStorage or Secret is none, because it may be about to be applied. */
const OUTAGES: readonly string[] = ['StorageUnavailable', 'StorageAccessDenied', 'StorageNotMounted'];
/**
 * The number of failures after which the copies are searched. The named storage may have later writes
 * than a copy, so a brief outage is waited out.
 */
const FAILURES_BEFORE_COPIES = 5;

/** The storage has usable backups, but the search does not choose among them. */
export class ChoiceNeeded extends Error {
  readonly choices: readonly ListedCandidate[];

  constructor({ cause, choices }: RecoveryRefusal<ListedCandidate>) {
    super(cause);
    this.choices = choices;
  }
}

/** Searches the copies, and returns null unless one has the data. The database never starts empty while a storage cannot be read. */
async function findOnCopies(work: Work, storage: string, cause: string): Promise<DataSource | null> {
  for (const copy of copiesOf(work)) {
    const found = await work.findOwnData?.(work, copy).catch((error: unknown) => {
      if (!OUTAGES.includes(asBelayError(error).code)) throw error;
    });
    if (!found) continue;
    const { namespace, name, uid } = work.object.metadata;
    const message = `${name} recovers from backup ${found.backup} on a copy, and lacks any later writes on BackupStorage ${storage}: ${cause}`;
    const event = { type: 'Warning', reason: 'RecoveredFromCopy', message, at: work.clock.now() } as const;
    await work.store.commit({ events: [{ namespace, regarding: { kind: 'MongoDB', name, uid }, ...event }] });
    return found;
  }
  return null;
}

export async function findOwnData(work: Work, { chosen }: StepOf<'findOwnData'>): Promise<Effect> {
  const { ownData } = work.desired;
  check(ownData !== undefined && work.findOwnData !== undefined, 'restore', 'no storage can be searched');
  const { storage, pauseExpiry = false, fallback } = ownData;
  const failures = retryOf(work.state, 'findOwnData', 'cluster')?.failures ?? 0;
  try {
    const found = await work.findOwnData(work, storage, chosen).catch(async (error: unknown) => {
      const { code, message } = asBelayError(error);
      const isDown = OUTAGES.includes(code) && failures >= FAILURES_BEFORE_COPIES;
      const onCopy = isDown && fallback ? await findOnCopies(work, storage, message) : null;
      if (onCopy === null) throw error;
      return onCopy;
    });
    const dataSource = found && {
      ...found,
      pauseExpiry,
      ...(fallback === false && { fallback }),
    };
    return done({ searchedStorage: storage, ...(dataSource && { dataSource }) });
  } catch (error) {
    if (error instanceof ChoiceNeeded) {
      const recoveryPoints = await Promise.all(
        error.choices.map((choice) => offerBackup(work.store, choice)),
      );
      return done({ obstacle: error.message, recoveryPoints });
    }
    // No failure is final, because the storage can change without Belay noticing.
    const { code, message } = asBelayError(error);
    return failed(code, message);
  }
}

export async function compareVolume(work: Work, step: StepOf<'compareVolume'>): Promise<Effect> {
  const { storage = '', continuous } = work.desired.backup ?? {};
  const target = member(work, step.member);
  const component = componentOf(work.desired, target) ?? work.desired;
  const repository = await repositoryOf(work, storage).catch(asBelayError);
  if (repository instanceof Error) return failed(repository.code, repository.message);
  const reply = await run(work, step.member, {
    kind: 'compareVolume',
    archive: { ...repository, intervalMillis: continuous?.interval ?? 0 },
    replicaSet: target.replicaSet,
    role: target.role,
    cacheGb: cacheGb(component),
    userConfig: component.mongodConfig,
  });
  if (reply.kind !== 'done') return failed('StorageUnavailable', reply.message);
  return done(definedFields({ comparison: volumeResult.optional().parse(reply.result['comparison']) }));
}

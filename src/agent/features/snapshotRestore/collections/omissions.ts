/** Collects what one job leaves out: TTLs, users and roles, and other differences. It brings the users back if the job asks for that. */
import type { MongoClient } from 'mongodb';
import { fieldNames } from '../../../../base/records.ts';
import { NO_OMISSIONS } from '../../../../model/display/omissions.ts';
import {
  MAX_LISTED_OMISSIONS,
  type OmissionLists,
  type Omissions,
} from '../../../../model/kinds/restoreOmissions.ts';
import type { CollectionJob, ReplacedJob } from '../../../../protocol/recovery.ts';
import type { RecoveryContext } from '../../../jobs/context.ts';
import type { withNamespaces } from '../namespaces.ts';
import { saveTtls, type Ttl } from './expiry.ts';
import { creationFailure, type Live, retried } from './live.ts';
import { pruneLists, readList, saveList } from './omissionRecord.ts';
import { findMissingUsers, readAccounts, restoreUsers, type StoredAccount } from './users.ts';

/** How the copies differ from their sources. */
export interface Differences {
  readonly ttls: readonly Ttl[];
  readonly notes: readonly string[];
}

interface Options {
  readonly context: RecoveryContext;
  readonly job: CollectionJob | ReplacedJob;
  readonly live: Live;
  readonly recover: typeof withNamespaces;
}

export class OmissionTracker {
  readonly #options: Options;
  readonly #restore: string;
  readonly #from: readonly string[];
  /** The users and roles at the target time. They have credentials, so they are never stored. */
  #accounts: readonly StoredAccount[] | undefined;

  constructor(options: Options) {
    this.#options = options;
    this.#restore = options.job.restore ?? '';
    this.#from = [options.job.from].flat();
  }

  get #rules(): CollectionJob['users'] {
    const { job } = this.#options;
    return job.kind === 'replaced' ? undefined : job.users;
  }

  /** Recovers a replica set, and reads the users from the first. That is the only one, or that of the config servers. */
  readonly recover: typeof withNamespaces = (context, target, namespaces, work, check) => {
    const withUsers: typeof work = async (recovered) => {
      if (this.#rules !== undefined) this.#accounts ??= await readAccounts(recovered.client);
      return work(recovered);
    };
    return this.#options.recover(context, target, namespaces, withUsers, check);
  };

  /** Returns `omissions` with the first entries of these lists, and records the lists that are longer. */
  async #with(client: MongoClient, omissions: Omissions, lists: Partial<OmissionLists>): Promise<Omissions> {
    let result = omissions;
    for (const list of fieldNames(lists as OmissionLists)) {
      const entries: readonly unknown[] = lists[list] ?? [];
      const rows = entries.length > MAX_LISTED_OMISSIONS ? entries.map((entry) => ({ entry })) : [];
      if (list !== 'ttls') await saveList(client, this.#restore, list, rows);
      const totals = { ...result.totals, [list]: entries.length };
      result = { ...result, [list]: entries.slice(0, MAX_LISTED_OMISSIONS), totals };
    }
    return result;
  }

  /** Call it before the commit, so that no copy gets its name without a record of its TTLs. */
  async record(client: MongoClient, { ttls, notes }: Differences): Promise<Omissions> {
    const [rules, earlier] = [this.#rules, this.#accounts];
    const users = rules && earlier && (await findMissingUsers(client, { from: this.#from, rules, earlier }));
    await pruneLists(client);
    await saveTtls(client, this.#restore, ttls);
    return this.#with(client, NO_OMISSIONS, {
      ttls: ttls.map(({ entry }) => entry),
      missingUsers: users?.missingUsers ?? [],
      restoredUsers: [],
      notes: [...notes, ...(users?.notes ?? [])],
    });
  }

  /** An attempt that continues another has not read the backup yet. */
  async #restoreUsers(): Promise<Partial<OmissionLists>> {
    const { context, job, live, recover } = this.#options;
    const rules = this.#rules;
    if (job.kind === 'replaced' || rules === undefined || rules.action === 'name') return {};
    const earlier = this.#accounts ?? (await recover(context, job, [], ({ client }) => readAccounts(client)));
    const { notes, ...users } = await restoreUsers(live, context.signal, {
      from: this.#from,
      rules,
      earlier,
    }).catch((error: unknown) => Promise.reject(creationFailure(error, 'the users and roles')));
    return rules.action === 'only' ? { ...users, notes } : users;
  }

  /**
   * Adds the notes of the last steps, and brings the users back. They come after the collections, because an application that
   * logs in earlier would create collections under their names.
   */
  async finish(recorded: Omissions, lastNotes: readonly string[]): Promise<Omissions> {
    const { context, live } = this.#options;
    const users = await this.#restoreUsers();
    return retried(live, context.signal, async (client) => {
      if (lastNotes.length === 0) return this.#with(client, recorded, users);
      const isCut = recorded.totals.notes > recorded.notes.length;
      const earlier = isCut ? await readList<string>(client, this.#restore, 'notes') : recorded.notes;
      return this.#with(client, recorded, { ...users, notes: [...new Set([...lastNotes, ...earlier])] });
    });
  }
}

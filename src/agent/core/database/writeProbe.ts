/** Finds out whether a user can write to a member, without changing its data or adding to its oplog. */

import { type Document, type MongoClient, ObjectId } from 'mongodb';
import type { Clock } from '../../../base/clock.ts';
import type { Secret } from '../../../base/secret.ts';
import { type Millis, SECOND } from '../../../base/units.ts';
import { timeLimit } from '../../../driver/command.ts';
import type { MemberGoalConfig } from '../../../protocol/goalConfig.ts';
import { ClientPool, endpointOf, internalLogin, refusal } from './mongo.ts';

const LIMIT: Millis = 3 * SECOND;
/** An update does not create it. */
const COLLECTION = 'belay.healthcheck';
const INTERNAL_DATABASES = ['local', 'config'];

export interface ProbedUser {
  readonly user: string;
  readonly db: string;
  /** Null if the agent cannot log in as this user. It then checks the privileges, and writes with its own login. */
  readonly password: Secret<string> | null;
}

export type ProbeResult =
  | { readonly kind: 'writable' | 'readOnlyUser' | 'unknownUser' }
  | { readonly kind: 'failed'; readonly message: string };

interface Privilege {
  readonly resource: { readonly db?: string; readonly collection?: string; readonly anyResource?: boolean };
  readonly actions: readonly string[];
}

const grants = ({ actions }: Privilege, action: string): boolean =>
  actions.includes(action) || actions.includes('anyAction');

const isUserData = ({ resource: { db, collection = '', anyResource } }: Privilege): boolean =>
  anyResource === true ||
  (db !== undefined && !INTERNAL_DATABASES.includes(db) && !collection.startsWith('system.'));

export class WriteProbe {
  readonly #clients: ClientPool;

  constructor(clock: Clock) {
    this.#clients = new ClientPool(clock);
  }

  /** The next probe logs in again. */
  disconnect(): void {
    this.#clients.clear();
  }

  async run(config: MemberGoalConfig, user: ProbedUser): Promise<ProbeResult> {
    try {
      return await this.#run(config, user);
    } catch (failure) {
      this.disconnect();
      return { kind: 'failed', message: refusal(failure).message };
    }
  }

  async #run(config: MemberGoalConfig, { user, db, password }: ProbedUser): Promise<ProbeResult> {
    const internal = this.#clients.get(endpointOf(config), internalLogin(config));
    const info = await command(internal, db, { usersInfo: { user, db }, showPrivileges: true });
    const privileges: readonly Privilege[] | undefined = info['users'][0]?.inheritedPrivileges;
    if (privileges === undefined) return { kind: 'unknownUser' };
    // Whole databases come first, because a named collection may be a view or a time series.
    const onData = privileges
      .filter(isUserData)
      .toSorted((a, b) => Number(!!a.resource.collection) - Number(!!b.resource.collection));
    const updatable = onData.find((privilege) => grants(privilege, 'update'));
    const target = updatable ?? onData.find((privilege) => grants(privilege, 'insert'));
    if (target === undefined) return { kind: 'readOnlyUser' };

    // MongoDB applies a write block only to a write that changes something.
    const blocks = internal.db('config').collection('user_writes_critical_sections');
    if ((await blocks.findOne({ blockUserWrites: true }, timeLimit(LIMIT))) !== null)
      return { kind: 'failed', message: 'writes are blocked with setUserWriteBlockMode' };

    const own = password === null ? internal : this.#clients.get(endpointOf(config), { user, db, password });
    if (updatable === undefined) await command(own, db, { ping: 1 });
    const reply = await command(updatable === undefined ? internal : own, target.resource.db || 'belay', {
      update: target.resource.collection || COLLECTION,
      // No document has a new ObjectId, but the update needs the privilege, a primary and the locks of any other.
      updates: [{ q: { _id: new ObjectId() }, u: { $unset: { belay: 1 } } }],
      writeConcern: { w: 'majority' },
    });
    const error = reply['writeErrors']?.[0] ?? reply['writeConcernError'];
    return error === undefined ? { kind: 'writable' } : { kind: 'failed', message: String(error.errmsg) };
  }
}

const command = (client: MongoClient, db: string, body: Document): Promise<Document> =>
  client.db(db).command(body, timeLimit(LIMIT));

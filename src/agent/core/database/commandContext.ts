/** What every command of a member gets. */
import type { Db, Document, MongoClient } from 'mongodb';
import type { CommandOutcome, Login, MemberGoalConfig } from '../../../protocol/goalConfig.ts';
import {
  type ClientPool,
  dropClient,
  type Endpoint,
  endpointOf,
  openClient,
  type PeerEndpoint,
  refusal,
} from './mongo.ts';
import { type Refusal, refused } from './refusals.ts';

export interface CommandContext {
  /** The config the process runs with. */
  readonly config: MemberGoalConfig;
  readonly clients: ClientPool;
  /** False when the port is somebody else's: nothing may be said to a stranger. */
  readonly ownsPort: () => boolean;
  /** Aborts when a newer epoch comes or time is up; checked between effects. */
  readonly signal: AbortSignal;
}

export type Done = Extract<CommandOutcome, { kind: 'done' }>;
export const done = (result: Readonly<Record<string, unknown>> = {}): Done => ({ kind: 'done', result });

/** To the agent's own member, or to a member of a replica set under adoption. */
export type Connection = Pick<CommandContext, 'clients' | 'signal'> &
  (Pick<CommandContext, 'config'> | { readonly peer: PeerEndpoint });

const targetOf = (connection: Connection): Endpoint | PeerEndpoint =>
  'peer' in connection ? connection.peer : endpointOf(connection.config);

/** The admin database under a login; null: the localhost exception. */
export function admin(context: Connection, login: Login | null): Db {
  context.signal.throwIfAborted();
  return context.clients.get(targetOf(context), login).db('admin');
}

/** The member's hello; needs no login. */
export const hello = (context: Connection): Promise<Document> => admin(context, null).command({ hello: 1 });

/** Only a writable primary takes writes; asked first, so that a secondary's answer is never mistaken. */
export async function notPrimary(context: Connection): Promise<Refusal | null> {
  const { isWritablePrimary, primary } = await hello(context);
  if (isWritablePrimary === true) return null;
  const where = typeof primary === 'string' ? `; the primary is ${primary}` : '';
  return refused(10107, 'NotWritablePrimary', `this member is not the primary${where}`);
}

/** Tries a login on a connection of its own: a pooled one would not ask again. */
export async function tryLogin(context: Connection, login: Login): Promise<Done | Refusal> {
  const client: MongoClient = openClient(targetOf(context), login);
  try {
    context.signal.throwIfAborted();
    await client.db('admin').command({ connectionStatus: 1 });
    return done();
  } catch (failure) {
    return refusal(failure);
  } finally {
    dropClient(client);
  }
}

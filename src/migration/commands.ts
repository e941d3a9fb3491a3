/** Sends commands to a source or a target, each with a time limit. */
import type { Document, MongoClient } from 'mongodb';
import { inTime } from '../collections/cursor.ts';
import { isRouterReply } from '../driver/command.ts';

export const run = (client: MongoClient, command: Document, database = 'admin'): Promise<Document> =>
  inTime(client.db(database).command(command));

/** The first releases of MongoDB 4.4 lack the command `hello`. */
export const hello = (client: MongoClient): Promise<Document> => run(client, { isMaster: 1 });

export const isRouter = async (client: MongoClient): Promise<boolean> => isRouterReply(await hello(client));

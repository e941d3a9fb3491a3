/** A program that initiates a replica set and creates its first user. It reads its arguments from standard input. */
import { json } from 'node:stream/consumers';
import { setTimeout } from 'node:timers/promises';
import { type Document, MongoClient } from 'mongodb';

const { uri, config, user } = (await json(process.stdin)) as {
  uri: string;
  config: Document;
  user: Document;
};
const client = new MongoClient(uri);
const admin = client.db('admin');
await admin.command({ replSetInitiate: config });
while ((await admin.command({ hello: 1 }))['isWritablePrimary'] !== true) await setTimeout(100);
await admin.command(user);
await client.close();

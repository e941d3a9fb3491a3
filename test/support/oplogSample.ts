/** Runs a restore's check of documents against a server's own oplog. */
import type { MongoClient } from 'mongodb';
import { OplogSample } from '../../src/backup/replay/sample.ts';
import { type CollectionName, checkSample } from '../../src/backup/replay/sampleCheck.ts';
import { liveCollections } from '../../src/collections/liveCatalog.ts';
import { RawDocument } from '../../src/collections/rawDocument.ts';

export async function sampleOf(client: MongoClient): Promise<OplogSample> {
  const sample = new OplogSample();
  for await (const bytes of client.db('local').collection('oplog.rs').find({}, { raw: true }))
    sample.add(new RawDocument(Buffer.from(bytes as unknown as Uint8Array)));
  return sample;
}

export async function differenceFrom(client: MongoClient, sample: OplogSample): Promise<string | null> {
  const names = new Map<string, CollectionName>();
  for await (const collection of liveCollections(client)) names.set(collection.uuid, collection);
  return checkSample(client, sample, names);
}

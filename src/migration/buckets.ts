/** Where a source or a target stores the documents of a collection. */
import type { MongoClient } from 'mongodb';
import { type Millis, SECOND } from '../base/units.ts';
import { bucketsOf, type Stored } from '../collections/collectionKind.ts';
import type { Definition } from '../collections/definition.ts';
import { splitNamespace } from '../collections/namespace.ts';
import { hello } from './commands.ts';

const WIRE_VERSION_8_3 = 28;
/** A deployment can be upgraded during a migration. Its FCV is raised much later than this after its last restart. */
const RELEASE_KEPT: Millis = SECOND;

const releases = new WeakMap<MongoClient, { readonly wireVersion: number; readonly readAt: Millis }>();

async function wireVersionOf(client: MongoClient): Promise<number> {
  const known = releases.get(client);
  if (known !== undefined && performance.now() - known.readAt < RELEASE_KEPT) return known.wireVersion;
  const wireVersion = Number((await hello(client))['maxWireVersion']);
  releases.set(client, { wireVersion, readAt: performance.now() });
  return wireVersion;
}

/** From MongoDB 8.3, `rawData` reaches the buckets in both layouts, so a change of the FCV cannot move them out of reach. */
export async function storedIn(
  client: MongoClient,
  { namespace, kind }: Pick<Definition, 'namespace' | 'kind'>,
): Promise<Stored> {
  const [, name] = splitNamespace(namespace);
  if (kind !== 'timeseries') return { name, access: {} };
  return bucketsOf(name, (await wireVersionOf(client)) >= WIRE_VERSION_8_3);
}

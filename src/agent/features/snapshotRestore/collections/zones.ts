/** Reads and sets the zone ranges of a sharded collection. */
import type { Db } from 'mongodb';
import { rawDocuments } from '../../../../collections/cursor.ts';
import { canonical, type Fields } from '../../../../collections/rawDocument.ts';

export async function zonesOf(db: Db, name: string): Promise<readonly Fields[]> {
  const filter = { ns: `${db.databaseName}.${name}` };
  return (await rawDocuments(db.client.db('config'), { find: 'tags', filter })).map((zone) => zone.fields());
}

const textOf = (range: Fields): string => canonical(['min', 'max', 'tag'].map((field) => range.get(field)));

export async function setZones(db: Db, name: string, ranges: readonly Fields[]): Promise<void> {
  const update = (range: Fields, zone: unknown): Promise<unknown> =>
    db.admin().command({
      updateZoneKeyRange: `${db.databaseName}.${name}`,
      min: range.get('min'),
      max: range.get('max'),
      zone,
    });
  const missing = new Map(ranges.map((range) => [textOf(range), range]));
  for (const range of await zonesOf(db, name)) if (!missing.delete(textOf(range))) await update(range, null);
  for (const range of missing.values()) await update(range, range.get('tag'));
}

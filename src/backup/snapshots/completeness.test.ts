import { Readable } from 'node:stream';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { MIB } from '../../base/units.ts';
import { incompleteness } from './completeness.ts';
import { parseBackupFile } from './contents.ts';

const tableName = fc
  .tuple(fc.constantFrom('', 'shop/', 'shop/index/', 'crm/collection/'), fc.nat(1000))
  .map(([directory, number]) => `${directory}${number}.wt`);
const whole = (names: readonly string[]) => new Map(names.map((name) => [name, MIB]));
const catalogOf = (names: readonly string[]) => names.map((name) => ({ name, checkpointBytes: MIB }));

test('a snapshot is incomplete if and only if a file of the catalog is missing, short, or behind a link', async () => {
  await fc.assert(
    fc.property(
      fc.uniqueArray(tableName, { minLength: 1 }),
      fc.constantFrom('none', 'missing', 'short', 'link', 'linked directory', 'linked journal'),
      (names, fault) => {
        const [name = ''] = names;
        const [files, links] = [whole([...names, 'dropped.wt']), ['notes', 'sho', 'shop/notes.txt']];
        const link = {
          link: name,
          'linked directory': name.split('/')[0],
          'linked journal': 'journal',
        }[fault as string];
        if (link !== undefined) links.push(link);
        for (const each of names) if (`${each}/`.startsWith(`${link}/`)) files.delete(each);
        if (fault === 'missing') files.delete(name);
        if (fault === 'short') files.set(name, 4096);
        const reason = incompleteness({ files, links }, catalogOf(names));
        if (fault === 'none') expect(reason).toBeNull();
        else expect(reason).toContain(link === undefined ? name : `a symbolic link in place of ${link}`);
      },
    ),
  );
});

test('of 100,000 collections with an index each, the reason names one file and counts the others', () => {
  const names = Array.from({ length: 200_000 }, (_, index) => `db${index % 100}/${index}.wt`);
  const catalog = [{ name: 'db0/0.wt', holds: 'collection db0.first' }, ...catalogOf(names)];
  expect(incompleteness({ files: whole(names.slice(3)), links: [] }, catalog)).toBe(
    'the snapshot is incomplete: it lacks db0/0.wt (collection db0.first), and 2 more of its files are missing or too short',
  );
});

test("the server's list has each table with the size of its checkpoint", async () => {
  const lines = [
    'file:a.wt',
    'allocation_size=4KB,checkpoint=(WiredTigerCheckpoint.3=(addr="01",order=3,time=1,size=81920,write_gen=7)),id=4',
    'file:new.wt',
    'allocation_size=4KB,checkpoint=,checkpoint_lsn=,lsm=(chunk_size=10MB,size=5)',
    'table:a',
    'colgroups=',
  ];
  expect((await parseBackupFile(Readable.from([lines.join('\n')]))).tables).toEqual([
    { name: 'a.wt', checkpointBytes: 81920 },
    { name: 'new.wt', checkpointBytes: 0 },
  ]);
});

/** The recorded interfaces of each release: one `AREA<tab>ITEM` per line, compressed. Read them with `zcat` or `zdiff`. */
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { gunzipSync, gzipSync } from 'node:zlib';
import type { Interfaces } from './interfaces.ts';
import type { Release } from './release.ts';

type Area = keyof Interfaces | 'stored';

const fileOf = (release: Release): string =>
  path.join(import.meta.dirname, '../releases', `${release}.txt.gz`);

export function writeFixture(release: Release, areas: Partial<Record<Area, ReadonlySet<string>>>): void {
  const lines = Object.entries(areas).flatMap(([area, items]) =>
    [...items].map((item) => `${area}\t${JSON.stringify(item)}\n`),
  );
  writeFileSync(fileOf(release), gzipSync(lines.sort().join(''), { level: 9 }));
}

export function released(release: Release, area: Area): ReadonlySet<string> {
  const lines = gunzipSync(readFileSync(fileOf(release)))
    .toString()
    .split('\n');
  return new Set(
    lines.filter((line) => line.startsWith(`${area}\t`)).map((line) => JSON.parse(line.slice(area.length))),
  );
}

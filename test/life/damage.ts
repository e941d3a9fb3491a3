/** Damage to the files of `shop` on the storage `disk`, for the events in `events/damage`. */
import { globSync, readFileSync, rmSync, statSync, truncateSync, writeFileSync } from 'node:fs';
import type { Scenario } from './scenario.ts';

const WAYS: Readonly<Record<string, (file: string, size: number) => void>> = {
  deleted: (file) => rmSync(file),
  truncated: (file, size) => truncateSync(file, size >> 1),
  altered: (file, size) => writeFileSync(file, readFileSync(file).fill(0, size >> 1, (size >> 1) + 20)),
};

/** The files that match a pattern within the database's directories, newest first. */
export const storedFiles = ({ site }: Scenario, pattern: string): readonly string[] =>
  globSync(`${site.disk.files}/default/shop*/**/${pattern}`)
    .map((file) => ({ file, time: statSync(file, { throwIfNoEntry: false })?.mtimeMs ?? 0 }))
    .sort((a, b) => b.time - a.time)
    .map(({ file }) => file);

export async function damageNewest(scenario: Scenario, pattern: string, { skip = 0 } = {}): Promise<void> {
  const file = storedFiles(scenario, pattern)[skip];
  if (file === undefined) throw new Error(`no stored file matches ${pattern}`);
  const [way, damage] = scenario.rng.pick(Object.entries(WAYS));
  damage(file, statSync(file).size);
  scenario.damagedAt = Date.now();
  scenario.say(`${way} ${file.slice(scenario.site.disk.files.length + 1)}`);
}

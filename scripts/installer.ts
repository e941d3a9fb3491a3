/**
 * `belay install VERSION [--mongodb SERIES]` without the rest of Belay, for the Dockerfile. A series also gets its pinned Percona
 * release if a source offers it, because a database with encryption at rest or physical backups needs that one.
 */
import { parseArgs } from 'node:util';
import { asBelayError } from '../src/base/error.ts';
import { realIo } from '../src/cli/core/io.ts';
import { install } from '../src/cli/features/install/commands.ts';
import { mongodbInstaller } from '../src/install/mongodb.ts';
import { newestOfSeries } from '../src/model/mongodb/catalog.ts';

const { positionals, values } = parseArgs({
  allowPositionals: true,
  options: { mongodb: { type: 'string' } },
});

async function main(wanted: string): Promise<void> {
  await install(wanted, values, realIo());
  const pin = newestOfSeries(wanted)?.version;
  if (pin === undefined) return;
  const installer = mongodbInstaller({}, process.env);
  await installer.probe();
  if (installer.installable?.includes(pin)) await install(pin, {}, realIo());
  else console.error(`no source offers Percona Server ${pin}, so the image will lack it`);
}

await main(positionals[0] ?? '').catch((failure: unknown) => {
  const { message, fix } = asBelayError(failure);
  console.error(fix === undefined ? message : `${message}\nfix: ${fix}`);
  process.exitCode = 1;
});

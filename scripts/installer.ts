/** `belay install VERSION [--mongodb SERIES]` without the rest of Belay, for the Dockerfile. */
import { parseArgs } from 'node:util';
import { asBelayError } from '../src/base/error.ts';
import { realIo } from '../src/cli/core/io.ts';
import { install } from '../src/cli/features/install/commands.ts';

const { positionals, values } = parseArgs({
  allowPositionals: true,
  options: { mongodb: { type: 'string' } },
});
await install(positionals[0] ?? '', values, realIo()).catch((failure: unknown) => {
  const { message, fix } = asBelayError(failure);
  console.error(fix === undefined ? message : `${message}\nfix: ${fix}`);
  process.exitCode = 1;
});

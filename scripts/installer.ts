/** `belay install VERSION` without the rest of Belay, for the Dockerfile. */
import { asBelayError } from '../src/base/error.ts';
import { install } from '../src/cli/commands/install.ts';
import { realIo } from '../src/cli/io.ts';

await install(process.argv[2] ?? '', {}, realIo()).catch((failure: unknown) => {
  const { message, fix } = asBelayError(failure);
  console.error(fix === undefined ? message : `${message}\nfix: ${fix}`);
  process.exitCode = 1;
});

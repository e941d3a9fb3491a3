/** The CLI's entry point. It turns errors into messages and exit codes. */
import type { BelayError } from '../base/error.ts';
import { helpWords, refuseTriedWord } from './core/command.ts';
import { asFailure } from './core/display/failures.ts';
import { EXIT, Exit, exitCodeFor } from './core/exit.ts';
import { type Io, realIo } from './core/io.ts';
import { inBlock, inLine } from './core/output.ts';
import { ownVersion } from './core/version.ts';
import { buildProgram, shortHelp } from './program.ts';

/** Returns the exit code. Never throws. */
export async function run(argv: readonly string[], io: Io): Promise<number> {
  const program = buildProgram(ownVersion(), io);
  if (argv.length === 0) {
    io.out(shortHelp(program));
    return EXIT.done;
  }
  try {
    refuseTriedWord(argv[0]);
    await program.parseAsync(helpWords(program, argv) as string[], { from: 'user' });
    return EXIT.done;
  } catch (failure) {
    if (failure instanceof Exit) return failure.code;
    const { code, exitCode } = failure as { readonly code?: unknown; readonly exitCode?: number };
    if (typeof code === 'string' && code.startsWith('commander.'))
      return exitCode === 0 ? EXIT.done : EXIT.usage;
    const error = asFailure(failure);
    printError(error, argv, io);
    return exitCodeFor(error.code);
  }
}

/** Prints the error's code, message and fix, as JSON under `-o json`. */
function printError(error: BelayError, argv: readonly string[], io: Io): void {
  const { code, message, fix, problems, losses } = error;
  const json = argv.some(
    (word, at) =>
      /^(-o|--output)=?json$/.test(word) || (/^(-o|--output)$/.test(word) && argv[at + 1] === 'json'),
  );
  if (json) {
    io.err(`${inBlock(JSON.stringify({ code, detail: message, fix, errors: problems, losses }))}\n`);
    return;
  }
  io.err(`error ${code}: ${inBlock(message)}\n`);
  for (const problem of problems) io.err(`  ${inLine(problem.path)}  ${inBlock(problem.message)}\n`);
  if (fix !== undefined) io.err(`fix: ${inBlock(fix)}\n`);
  else if (code === 'Internal')
    io.err('fix: this is an internal error; set BELAY_DEBUG=1 to print the stack trace\n');
  if (io.env['BELAY_DEBUG']) io.err(`${(error.cause instanceof Error ? error.cause : error).stack ?? ''}\n`);
}

if (import.meta.main) {
  // The clock's timers do not keep the process alive, so Node would end a command that waits for one, such as a retry.
  const running = setInterval(() => {}, 2 ** 30);
  process.exitCode = await run(process.argv.slice(2), realIo());
  clearInterval(running);
}

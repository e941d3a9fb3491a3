/** The CLI's entry point. It turns errors into messages and exit codes. */
import { CommanderError } from 'commander';
import { type BelayError, usage } from '../base/error.ts';
import { helpWords, refuseTriedWord } from './core/command.ts';
import { jsonOnly, wantsJson } from './core/conventions.ts';
import { asFailure } from './core/display/failures.ts';
import { EXIT, Exit, exitCodeFor } from './core/exit.ts';
import { type Io, realIo } from './core/io.ts';
import { inBlock, inLine } from './core/output.ts';
import { ownVersion } from './core/version.ts';
import { buildProgram, shortHelp } from './program.ts';

/** Returns the exit code. Never throws. */
export async function run(argv: readonly string[], io: Io): Promise<number> {
  const json = wantsJson(argv) ? jsonOnly(io) : undefined;
  // The help stays text. A usage error is printed below as JSON instead.
  const program = buildProgram(ownVersion(), json?.io ?? io, {
    helpIo: json ? { ...io, err: () => {} } : io,
    firstWord: argv[0],
  });
  if (argv.length === 0) {
    io.out(shortHelp(program));
    return EXIT.done;
  }
  try {
    refuseTriedWord(argv[0]);
    await program.parseAsync(helpWords(program, argv) as string[], { from: 'user' });
    json?.finish();
    return EXIT.done;
  } catch (failure) {
    if (failure instanceof Exit) {
      json?.finish();
      return failure.code;
    }
    const isUsage = failure instanceof CommanderError;
    if (isUsage && failure.exitCode === 0) return EXIT.done;
    if (isUsage && json === undefined) return EXIT.usage;
    const error = isUsage ? usageError(failure) : asFailure(failure);
    printError(error, json !== undefined, io);
    return exitCodeFor(error.code);
  }
}

/** For a group without a subcommand, Commander prints the help and has no message. */
const usageError = ({ code, message }: CommanderError): BelayError =>
  usage(
    code === 'commander.help' ? 'a subcommand is missing' : message.replace(/^error: /, ''),
    'run the command with --help',
  );

/** Prints the error's code, message and fix. */
function printError(error: BelayError, json: boolean, io: Io): void {
  const { code, message, fix, problems, losses } = error;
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

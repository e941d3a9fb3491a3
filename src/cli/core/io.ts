import { setTimeout as after } from 'node:timers/promises';
import { usage } from '../../base/error.ts';
import type { Fetcher } from './connection/http.ts';

/** The CLI's I/O. Tests replace it to run subcommands in process. */
export interface Io {
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly out: (text: string) => void;
  readonly err: (text: string) => void;
  readonly outIsTty: boolean;
  /** stderr is a terminal, so progress can be redrawn. */
  readonly errIsTty: boolean;
  readonly columns: number;
  readonly rows: number;
  readonly stdin: () => AsyncIterable<Uint8Array> | Iterable<Uint8Array>;
  /** Asks for confirmation. Null if standard input is not a terminal. */
  readonly ask: ((question: string) => Promise<boolean>) | null;
  /** Asks for a line of text. Absent if standard input is not a terminal. */
  readonly prompt?: (question: string, hidden?: boolean) => Promise<string>;
  /** Returns a signal that Ctrl-C aborts. Before the first call, Ctrl-C ends the process. */
  readonly interrupted: () => AbortSignal;
  /** A signal that a second Ctrl-C aborts. */
  readonly interruptedAgain: () => AbortSignal;
  /** The first signal was SIGTERM or SIGHUP. Unlike Ctrl-C, it may not have reached child processes. */
  readonly terminated?: () => boolean;
  /** After this, a closed pipe or terminal no longer ends the process. */
  readonly outliveOutput?: () => void;
  /** Resolves early if the signal aborts. */
  readonly sleep: (millis: number, signal: AbortSignal) => Promise<void>;
  readonly now: () => number;
  /** Replaces the requests to the control plane. */
  readonly fetch?: Fetcher | undefined;
}

/** A closed pipe, as in `belay … | head`, ends the process without an error. */
export function realIo(): Io {
  const { stdout, stderr, stdin } = process;
  let outlivesOutput = false;
  for (const stream of [stdout, stderr])
    stream.on('error', (error: NodeJS.ErrnoException) => {
      if (outlivesOutput) return;
      if (error.code === 'EPIPE') process.exit(0);
      throw error;
    });
  return {
    env: process.env,
    out: (text) => void stdout.write(text),
    err: (text) => void stderr.write(text),
    outIsTty: stdout.isTTY === true,
    errIsTty: stderr.isTTY === true && process.env['TERM'] !== 'dumb',
    columns: stderr.columns ?? 100,
    rows: stderr.rows ?? 24,
    stdin: () => stdin,
    ask: stdin.isTTY === true ? askOnTerminal : null,
    ...(stdin.isTTY === true && { prompt }),
    interrupted,
    interruptedAgain,
    terminated: () => terminated,
    outliveOutput: () => {
      outlivesOutput = true;
    },
    sleep,
    now: () => Date.now(),
  };
}

async function prompt(question: string, hidden = false): Promise<string> {
  const { createInterface } = await import('node:readline/promises');
  const { Writable } = await import('node:stream');
  const output = hidden ? new Writable({ write: (_chunk, _encoding, done) => done() }) : process.stderr;
  const lines = createInterface({ input: process.stdin, output, terminal: true });
  if (hidden) process.stderr.write(`${question}: `);
  try {
    return (await lines.question(`${question}: `)).trim();
  } catch {
    throw usage('cancelled; nothing was changed');
  } finally {
    lines.close();
    if (hidden) process.stderr.write('\n');
  }
}

async function askOnTerminal(question: string): Promise<boolean> {
  const { createInterface } = await import('node:readline/promises');
  const lines = createInterface({ input: process.stdin, output: process.stderr });
  try {
    return /^y(es)?$/i.test((await lines.question(`${question} [y/N] `)).trim());
  } catch {
    // Ctrl-C and the end of input mean no.
    return false;
  } finally {
    lines.close();
  }
}

/** Resolves early if the signal aborts. */
export const sleep = (millis: number, signal: AbortSignal): Promise<void> =>
  after(millis, undefined, { signal }).catch(() => {});

let firstInterrupt: AbortController | null = null;
let secondInterrupt: AbortController | null = null;
let terminated = false;

/** One Ctrl-C can arrive twice: from the terminal, and forwarded by the parent process. */
const DUPLICATE_SIGNAL_MILLIS = 500;

function interrupted(): AbortSignal {
  if (firstInterrupt === null) {
    const controller = new AbortController();
    firstInterrupt = controller;
    let at = 0;
    const onSignal = (signal: NodeJS.Signals): void => {
      if (controller.signal.aborted && Date.now() - at < DUPLICATE_SIGNAL_MILLIS) return;
      if (!controller.signal.aborted) {
        terminated = signal !== 'SIGINT';
        controller.abort();
      } else if (secondInterrupt !== null && !secondInterrupt.signal.aborted) secondInterrupt.abort();
      else {
        process.removeAllListeners(signal);
        process.kill(process.pid, signal);
      }
      at = Date.now();
    };
    // SIGTERM and SIGHUP are handled too, so that locks are released.
    for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, onSignal);
  }
  return firstInterrupt.signal;
}

function interruptedAgain(): AbortSignal {
  interrupted();
  secondInterrupt ??= new AbortController();
  return secondInterrupt.signal;
}

/** Measures trees of processes, and the machine's spare CPU time, from /proc. */
import { readdirSync, readFileSync } from 'node:fs';
import os from 'node:os';
import { attempt } from '../../src/base/attempt.ts';

const TICKS_PER_SECOND = 100;
const PAGES_PER_MIB = 256;

interface Process {
  readonly pid: number;
  readonly parent: number;
  readonly name: string;
  readonly ownSeconds: number;
  /** Of the children that have ended. */
  readonly childSeconds: number;
}

/** All processes, by the id of their parent. */
export type ProcessTable = ReadonlyMap<number, readonly Process[]>;

const read = (pid: number, file: string): string =>
  attempt(() => readFileSync(`/proc/${pid}/${file}`, 'utf8'), '');

export function readProcesses(): ProcessTable {
  const pids = readdirSync('/proc').map(Number).filter(Number.isInteger);
  const processes = pids.map((pid): Process => {
    const [, name = '', rest = ''] = /\((.*)\) (.*)/.exec(read(pid, 'stat')) ?? [];
    const fields = rest.split(' ').map(Number);
    const seconds = (at: number): number => ((fields[at] ?? 0) + (fields[at + 1] ?? 0)) / TICKS_PER_SECOND;
    return { pid, parent: fields[1] ?? 0, name, ownSeconds: seconds(11), childSeconds: seconds(13) };
  });
  return Map.groupBy(processes, ({ parent }) => parent);
}

const descendantsOf = (table: ProcessTable, pid: number): readonly Process[] =>
  (table.get(pid) ?? []).flatMap((child) => [child, ...descendantsOf(table, child.pid)]);

function memoryMiBOf({ pid }: Process): number {
  const [, resident = 0, shared = 0] = read(pid, 'statm').split(' ').map(Number);
  return (resident - shared) / PAGES_PER_MIB;
}

/** Tells the programs that run on Node apart. */
function programOf({ pid, name }: Process): string {
  const command = read(pid, 'cmdline');
  const [, subcommand] = /\/main\.m?[jt]s\0(server|agent|pod-agent|operator|up)?/.exec(command) ?? [name];
  if (subcommand !== undefined) return `belay ${subcommand}`;
  if (/\/main\.m?[jt]s\0/.test(command)) return 'belay commands';
  return command.includes('/vitest/') ? 'vitest' : name;
}

/**
 * The usage of a process's descendants. It is exact in a PID namespace, whose first process inherits the orphans.
 * Elsewhere it lacks the members of an agent that was killed.
 */
export class Meter {
  cpuSeconds = 0;
  memoryMiB = 0;
  readonly #root: number;
  readonly #seen = new Map<string, { readonly program: string; readonly seconds: number }>();

  constructor(root: number) {
    this.#root = root;
  }

  sample(table: ProcessTable): void {
    const tree = descendantsOf(table, this.#root);
    const sum = (value: (process: Process) => number): number =>
      tree.reduce((total, process) => total + value(process), 0);
    this.cpuSeconds = Math.max(
      this.cpuSeconds,
      sum(({ ownSeconds, childSeconds }) => ownSeconds + childSeconds),
    );
    this.memoryMiB = sum(memoryMiBOf);
    for (const process of tree) {
      const key = `${process.pid} ${process.name}`;
      const program = this.#seen.get(key)?.program ?? programOf(process);
      this.#seen.set(key, { program, seconds: process.ownSeconds });
    }
  }

  /** CPU seconds by program. A process that lived between two samples is in none. */
  programs(): Readonly<Record<string, number>> {
    const totals = [...Map.groupBy(this.#seen.values(), ({ program }) => program)].map(
      ([program, all]) => [program, Math.round(all.reduce((sum, { seconds }) => sum + seconds, 0))] as const,
    );
    return Object.fromEntries(totals.filter(([, seconds]) => seconds > 0).sort(([, a], [, b]) => b - a));
  }
}

/** The seconds that all cores together have been idle. */
export const spareSeconds = (): number => os.cpus().reduce((sum, { times }) => sum + times.idle, 0) / 1000;

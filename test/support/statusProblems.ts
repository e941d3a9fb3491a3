/** Waits for the entries of a database's `status.problems`. */
import type { StatusProblem } from '../../src/model/kinds/statusProblem.ts';
import type { Database } from './database.ts';

/** Returns the problems with this code, once they satisfy `reached`. */
export async function untilProblems(
  db: Database,
  code: string,
  reached: (problems: readonly StatusProblem[]) => boolean = (problems) => problems.length > 0,
): Promise<readonly StatusProblem[]> {
  let all: readonly StatusProblem[] = [];
  const matching = (): readonly StatusProblem[] => all.filter((problem) => problem.code === code);
  await db.stack.until(
    async () => {
      all = (await db.status()).problems ?? [];
      return reached(matching());
    },
    () => `the problems ${code}; last: ${JSON.stringify(all)}`,
    240_000,
  );
  return matching();
}

export const untilNoProblem = (db: Database, code: string): Promise<unknown> =>
  untilProblems(db, code, (problems) => problems.length === 0);

/** Runs the command that a problem's remedy quotes. */
export async function runQuotedCommand(
  run: (database: string, command: object) => Promise<unknown>,
  { remedies }: { readonly remedies: readonly { readonly description: string }[] },
): Promise<void> {
  const [, database = '', command = ''] =
    /in database (\S+): (\{.*\})$/m.exec(remedies.map(({ description }) => description).join('\n')) ?? [];
  await run(database, JSON.parse(command));
}

import type { MongoClient } from 'mongodb';
import { SECOND } from '../../../base/units.ts';
import { timeLimit } from '../../../driver/command.ts';

const MAX_WARNINGS = 20;
const MAX_LENGTH = 400;

export interface StartupWarning {
  readonly id: number;
  readonly message: string;
}

/** The warnings that a server logged when it started, with their attributes. */
export async function readStartupWarnings(client: MongoClient): Promise<readonly StartupWarning[]> {
  const { log } = await client.db('admin').command({ getLog: 'startupWarnings' }, timeLimit(10 * SECOND));
  return (log as readonly string[]).slice(0, MAX_WARNINGS).map((line) => {
    const { id, msg, attr = {} } = JSON.parse(line);
    const details = Object.entries(attr).map(([name, value]) => `${name}: ${JSON.stringify(value)}`);
    return {
      id,
      message: (details.length === 0 ? msg : `${msg} (${details.join(', ')})`).slice(0, MAX_LENGTH),
    };
  });
}

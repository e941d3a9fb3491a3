/** Clients other than the Node driver. Their tests are skipped where they are missing, unless BELAY_REQUIRE_CLIENTS=1. */
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import path from 'node:path';
import { connect } from 'node:tls';
import { promisify } from 'node:util';
import type { Database } from './database.ts';
import { has, LONG, ROOT } from './stack.ts';

const REQUIRED = process.env['BELAY_REQUIRE_CLIENTS'] === '1';
export const MONGOSH: string = path.join(
  process.env['BELAY_TOOLS'] ?? path.join(ROOT, '.tools'),
  'node_modules/.bin/mongosh',
);
const PYTHON = '/usr/bin/python3';

export const noMongosh: boolean = !REQUIRED && !existsSync(MONGOSH);
export const noPymongo: boolean = !REQUIRED && !has(PYTHON, '-c', 'import pymongo');

/** Runs a client with the connection string that `belay connect` prints as its last argument. */
async function run(db: Database, program: string, args: readonly string[]): Promise<string> {
  const { out } = await db.stack.belay(['connect', db.name, '--print', '--user', `${db.name}-app`]);
  const env = { ...process.env, HOME: db.stack.dir, MONGOSH_FORCE_DISABLE_TELEMETRY_FOR_TESTING: '1' };
  const { stdout } = await promisify(execFile)(program, [...args, out.trim()], { env, timeout: LONG });
  return stdout.trim();
}

export const mongosh = (db: Database, script: string): Promise<string> =>
  run(db, MONGOSH, ['--quiet', '--norc', '--eval', script]);

export const python = (db: Database, script: string): Promise<string> => run(db, PYTHON, ['-c', script]);

/** The serial number of the certificate that each member presents. */
export async function certificateSerials(db: Database): Promise<readonly string[]> {
  const { caPem } = await db.login();
  return Promise.all(
    (await db.members()).map(async ({ host, port }) => {
      const socket = connect({ host, port, ca: caPem });
      await once(socket, 'secureConnect');
      const { serialNumber } = socket.getPeerCertificate();
      socket.destroy();
      return serialNumber;
    }),
  );
}

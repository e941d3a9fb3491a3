/** Vitest global setup: installs the MongoDB builds that the tests run, unless they are cached. */
import { existsSync } from 'node:fs';
import path from 'node:path';
import { MONGODB_6, MONGODB_7, MONGODB_8, MONGODB_8_3, MONGODB_DIR } from './mongodb.ts';

export async function setup(): Promise<void> {
  for (const version of [MONGODB_8_3, MONGODB_8, MONGODB_7, MONGODB_6]) {
    if (existsSync(path.join(MONGODB_DIR, version, 'bin', 'mongod'))) continue;
    const { mongodbInstaller } = await import('../../src/install/mongodb.ts');
    const env = { BELAY_INSTALL_SOURCES: 'mirror,conda', ...process.env, BELAY_INSTALL_DIR: MONGODB_DIR };
    await mongodbInstaller({}, env)
      .install(version, (message) => process.stderr.write(`${message}\n`))
      .catch((error: Error) => {
        throw new Error(`${error.message}. Put micromamba on PATH, or run: bin/belay install ${version}`);
      });
  }
}

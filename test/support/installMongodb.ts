/** Installs the MongoDB builds that tests and benchmarks run, from the same sources as the product. */
import { existsSync } from 'node:fs';
import path from 'node:path';
import { seriesIn } from '../all/header.ts';
import {
  buildOf,
  MONGODB,
  MONGODB_6,
  MONGODB_6_EARLIER,
  MONGODB_7,
  MONGODB_8,
  MONGODB_8_3,
  MONGODB_DIR,
} from './mongodb.ts';

/** A test file with servers gets 7.0 and 8.0, and each other build that it names in its header, by its constant or as a `version`. */
export function buildsNamedIn(source: string): readonly string[] {
  const named = Object.entries({ MONGODB_6, MONGODB_8_3 }).filter(
    ([constant, version]) =>
      source.includes(constant) || source.includes(`version: '${version.slice(0, 3)}'`),
  );
  const earlier = source.includes('MONGODB_6_EARLIER') ? [MONGODB_6_EARLIER] : [];
  return [
    MONGODB,
    MONGODB_7,
    MONGODB_8,
    ...seriesIn(source).map(buildOf),
    ...named.map(([, version]) => version),
    ...earlier,
  ];
}

export const isInstalled = (version: string): boolean =>
  existsSync(path.join(MONGODB_DIR, version, 'bin', 'mongod'));

/** Stops at the first build that no source provides. */
export async function installMongodb(...versions: readonly string[]): Promise<void> {
  for (const version of versions) {
    if (isInstalled(version)) continue;
    const { mongodbInstaller } = await import('../../src/install/mongodb.ts');
    const { preferConda } = await import('../../src/install/settings.ts');
    await mongodbInstaller(preferConda({}, process.env), {
      ...process.env,
      BELAY_INSTALL_DIR: MONGODB_DIR,
    }).install(version, (message) => process.stderr.write(`${message}\n`));
  }
}

/**
 * Entry point of a thread for the archive's simulation. It makes some of the product's functions replaceable before they are loaded,
 * so that the rest runs unchanged. environment.ts has their stand-ins.
 */
import { registerHooks } from 'node:module';
import { serveSeeds } from '../threads.ts';

const REPLACEABLE: Readonly<Record<string, readonly string[]>> = {
  'agent/core/database/mongo.ts': ['openClient', 'keysOf'],
  'agent/features/backup/methods.ts': ['backupMethods'],
  'agent/features/backup/session.ts': ['TICK'],
  'backup/storage/open.ts': ['openFiles'],
  'backup/archive/zstd.ts': ['compress', 'decompress'],
  'backup/archive/age.ts': ['ageLibrary', 'encrypt', 'decrypt', 'encryptWithPassword', 'decryptWithPassword'],
  'internals/v8.ts': ['discardedBuffers'],
};
const SOURCE = new URL('../../../src/', import.meta.url).href;

registerHooks({
  load(url, context, next) {
    const loaded = next(url, context);
    const names = REPLACEABLE[url.replace(SOURCE, '')];
    if (names === undefined) return loaded;
    const source = String(loaded.source).replace(new RegExp(`const (${names.join('|')})\\b`, 'g'), 'let $1');
    return {
      ...loaded,
      source: `${source}\nexport const replace = (standIns) => ({ ${names} } = standIns);`,
    };
  },
});

const { STAND_INS, replaceGlobals } = await import('./environment.ts');
const { runArchiveSeed } = await import('./run.ts');
for (const path of Object.keys(REPLACEABLE)) (await import(SOURCE + path)).replace(STAND_INS);
replaceGlobals();
serveSeeds(runArchiveSeed);

import type { ResticTools } from '../../src/backup/snapshots/method.ts';
import { StorageCommands } from '../../src/backup/stored/run.ts';
import { WorkGroup } from '../../src/system/work.ts';

export const storageCommands = (tools?: ResticTools): StorageCommands =>
  new StorageCommands(new WorkGroup(console), tools);

const shared = storageCommands();

/** Runs a command as one long-lived agent would. */
export const runStorageCommand: StorageCommands['run'] = (...args) => shared.run(...args);

/** A volume holds numbered data directories. mongod runs on one, and the others are set aside. The first is number 0. */

import { z } from 'zod';
import { dataFork } from './fork.ts';
import { flag, list, number, type ObjectOf, object, text, time, type UnionOf } from './schema.ts';

/** The least increase of the epoch. It is more than a forced reconfiguration adds to the config version. */
export const EPOCH_STEP = 200_000;

/** Says which restore keeps a directory, for a control plane that has lost its own record of it. */
const keptNote = object({
  /** The uid of the Restore. */
  uid: text,
  name: text,
  at: time,
  keepForMillis: number.min(0).max(1e12),
  generation: number,
  directory: number,
  hasData: flag,
  /** An earlier restore had left the data incomplete. */
  incomplete: flag.exactOptional(),
});
export type KeptNote = z.output<typeof keptNote>;

/** The users of restored data that are disabled before anybody can connect, as `db.name`. */
export const disabledUserFields = {
  replacedPasswords: list(text).exactOptional(),
  /** If present, all other users are disabled too. */
  keptPasswords: list(text).exactOptional(),
};
export type DisabledUsers = ObjectOf<typeof disabledUserFields>;

/** The directory that a member must run on. Absent from its config until the first switch. */
export const dataGoal = object({
  /** Increases with every switch, also with one back to an earlier directory. */
  epoch: z.int(),
  /** Created empty if the volume does not have it. */
  directory: z.int(),
  /** The directory in use before this switch. */
  replaces: z.int(),
  /** Delete `replaces` instead of setting it aside. */
  discard: flag.exactOptional(),
  /** The directory had data, so the member must not start if it is empty. */
  existing: flag.exactOptional(),
  /** The feature compatibility version of a replica set that is initiated on the directory. */
  fcv: text.exactOptional(),
  ...disabledUserFields,
  /** The database's data generation, which the agent only reports back. */
  generation: z.int(),
  /**
   * Notes on the kept data, which the agent only reports back. Absent if the control plane or the agent
   * was of Belay 0.2.0 at the last switch.
   */
  kept: list(keptNote).exactOptional(),
  /** The directory in use may hold the only copy of a write, so it is preserved instead of set aside. */
  preserve: flag.exactOptional(),
  fork: dataFork.exactOptional(),
});
export type DataGoal = z.output<typeof dataGoal>;

export const dataFacts = object({
  epoch: number,
  directory: number,
  generation: number,
  setAside: list(number),
  kept: list(keptNote).exactOptional(),
});
export type DataFacts = z.output<typeof dataFacts>;

/** When the last restore or undo of the whole database happened, and the epoch of the last switch. */
export const lastRestore = object({ at: time, epoch: number });
export type LastRestore = z.output<typeof lastRestore>;

export const dataDirectoryCommands = {
  /** Deletes directories that are set aside. Refused after another switch. Needs no running process. */
  discardData: { epoch: z.int(), directories: list(z.int()) },
};
export type DiscardDataCommand = UnionOf<typeof dataDirectoryCommands>;

/** The `codeName` with which `dropData` asks to be sent again. Its message says what is left. */
export const STILL_DROPPING = 'StillDropping';

/** Whether a restore lies between these election terms. Every restore raises the term to its epoch. */
export const isLaterHistory = (from: number, to: number): boolean => to - from >= EPOCH_STEP / 2;

/** A symbolic link or a mount point through which a data directory reaches files outside its volume. */
export const outsidePart = object({
  /** Relative to the data directory. Empty for the data directory itself. */
  name: text,
  kind: z.enum(['link', 'mount']),
  /** The path without links. */
  target: text,
});
export type OutsidePart = z.output<typeof outsidePart>;

export const outsideText = ({ name, kind, target }: OutsidePart): string =>
  `${name || 'the data directory'} is ${kind === 'link' ? `a link to ${target}` : 'a mount point'}`;

/** A standalone server under adoption. Belay's member takes its place: it runs on the same files, and on the same port. */

import type { z } from 'zod';
import type { Bytes } from '../base/units.ts';
import type { OptionValue } from './effectiveSettings.ts';
import { flag, list, object, text } from './schema.ts';

/** What would start the server again. */
export type ServiceManager =
  | { readonly kind: 'systemd'; readonly unit: string; readonly isUserUnit: boolean }
  | { readonly kind: 'other'; readonly name: string };

/** The server's process and files, as the agent of its machine finds them. */
export interface LocalServer {
  readonly pid: number;
  /** Absolute, and without links. */
  readonly dataPath: string;
  readonly manager?: ServiceManager;
  /** The user ids, if the process is another user's than the agent. */
  readonly users?: { readonly server: number; readonly agent: number };
}

export interface StandaloneFacts {
  /** Tells this process from the others that hosts find at the same address. */
  readonly processId: string;
  readonly version: string;
  readonly featureCompatibilityVersion: string;
  readonly changesFcv: boolean;
  /** The startup options by dotted name, without the values that may be secret. */
  readonly options: Readonly<Record<string, OptionValue>>;
  readonly cacheBytes: Bytes;
  readonly mechanisms: readonly string[];
  readonly requiresLogin: boolean;
  readonly listensBeyondLoopback: boolean;
  /** Its files have a replica set configuration. */
  readonly wasMember: boolean;
  /** Absent if it runs on another machine or in a container, or if the agent's own members use its files. */
  readonly local?: LocalServer;
}

/** In a member's config. Before its first start, the agent links the member's volume to the server's files. */
export const standaloneGoal = object({
  dataPath: text,
  /** The agent shuts the server down. Otherwise it waits until the user has. */
  stopsServer: flag,
  /** The agent also waits until this unit is disabled. */
  systemd: object({ unit: text, isUserUnit: flag }).exactOptional(),
});
export type StandaloneGoal = z.output<typeof standaloneGoal>;

export const standaloneCommands = {
  /** On a stopped member: turns the files into those of a standalone server again, without these users and roles of `admin`. */
  returnFiles: { users: list(text), roles: list(text) },
};

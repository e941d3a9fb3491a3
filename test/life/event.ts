/** The two kinds of event. Each file in `events/GROUP/` exports one as its default. */
import type { Scenario } from './scenario.ts';

/** What an event may depend on. The draw follows it, so a seed's events are known before any server starts. */
export interface Shape {
  /** 0 for a replica set. */
  readonly shards: number;
  readonly storage: 'disk' | 's3';
  readonly series: '6.0' | '7.0' | '8.0';
  /** The members of a replica set that its owner runs, and that Belay only backs up. Absent if Belay manages the database. */
  readonly ownerMembers?: number;
  /** The database has a second destination that no fault touches. This says whether that one is the copy or the main storage. */
  readonly offsite?: 'copy' | 'main';
  /** A managed database gets the server options that its seed draws. */
  readonly drawnOptions?: true;
  /** The installation has one host instead of three zones. */
  readonly oneHost?: true;
}

interface Common {
  readonly needs?: (shape: Shape) => boolean;
  readonly leaves?: (shape: Shape) => Shape;
  /** The events that no seed lets overlap this one. */
  readonly neverWith?: readonly string[];
  /** No seed draws it, because it takes too long. */
  readonly onlyByName?: true;
  /** Fields that the database needs in its spec. */
  readonly spec?: Readonly<Record<string, unknown>>;
}

/** Something that a user asks for. If it throws `Refusal` because of a fault, it runs again after that fault. */
export interface Change extends Common {
  /** For a change that causes a fault itself. */
  readonly allows?: Fault['allows'];
  readonly run: (scenario: Scenario) => Promise<void>;
}

export interface Fault extends Common {
  /**
   * `none`: protection continues as usual. `delay`: writes may become restorable late. `loss`: some times may never become
   * restorable, which an alert must report. `shared`: a delay that may also affect the other database.
   */
  readonly allows: 'none' | 'delay' | 'loss' | 'shared';
  /** It drops the packets of agents, which Belay notices only after two missed pings. */
  readonly silences?: true;
  /** The processes that must start with an adjustable clock. */
  readonly clock?: 'control-plane' | 'agent' | 'mongod';
  /** Each host must keep its volumes on a disk of its own. */
  readonly memberDisks?: true;
  /** The agents and the directory storage must be on disks whose power can be cut. */
  readonly powerDisks?: true;
  /** Causes the fault, and ends it unless it is permanent. */
  readonly cause: (scenario: Scenario) => Promise<void>;
}

export type Event = (Change | Fault) & { readonly name: string; readonly group: string };

/** An event throws this at its end if it did not happen, usually because of the one that overlaps it. */
export class NoEffect extends Error {}

export const isFault = (event: Event): event is Event & Fault => 'cause' in event;

export const hasZones = ({ oneHost }: Shape): boolean => oneHost === undefined;
export const hasOwner = ({ ownerMembers }: Shape): boolean => ownerMembers !== undefined;
export const hasSeveralOwnerMembers = ({ ownerMembers = 0 }: Shape): boolean => ownerMembers > 1;
export const isManaged = (shape: Shape): boolean => !hasOwner(shape);
export const isManagedReplicaSet = (shape: Shape): boolean => isManaged(shape) && shape.shards === 0;
export const isOnDisk = ({ storage }: Shape): boolean => storage === 'disk';
export const isOnS3 = ({ storage }: Shape): boolean => storage === 's3';
export const isManagedOnSeries7 = (shape: Shape): boolean => isManaged(shape) && shape.series === '7.0';

/** What the installer needs to know about a piece of software and the places it comes from. */

export interface InstallJob {
  readonly version: string;
  /** A path that does not exist yet, in a private directory. The source creates it with `bin/` inside. It is never moved. */
  readonly target: string;
  readonly signal: AbortSignal;
  readonly progress: (message: string) => void;
}

export interface Source {
  readonly name: string;
  /** How long the result of `versions` is reused, in milliseconds. */
  readonly maxAge: number;
  /** Exact versions on offer. A source without a full index lists the best ones and may install others too. */
  versions(signal: AbortSignal): Promise<readonly string[]>;
  install(job: InstallJob): Promise<void>;
}

export interface Software {
  readonly name: string;
  /** The order in which to try the sources for a database whose collations have this ICU. */
  order?(sources: readonly Source[], version: string, icu: number): readonly Source[];
  supports(version: string): boolean;
  /** Throws unless the directory holds a build of this version that runs on this host. */
  verify(directory: string, version: string): Promise<void>;
}

/** From `verify`: the build does not run on this host, so downloading it again would not help. */
export class UnusableBuild extends Error {}

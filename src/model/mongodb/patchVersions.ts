/** The versions that automatic patches lead to. */
import { distributionOf } from './catalog.ts';
import { compareVersions, seriesOf } from './series.ts';

/** A later release of the same series and distribution. */
export const isPatchOf = (release: string | undefined, version: string): release is string =>
  release !== undefined &&
  seriesOf(release) === seriesOf(version) &&
  distributionOf(release) === distributionOf(version) &&
  compareVersions(release, version) > 0;

/** `release` if it is a patch of `version`, and otherwise `version`. */
export const patchedVersion = (version: string, release: string | undefined): string =>
  isPatchOf(release, version) ? release : version;

/** The release that can be installed, unless an automatic patch is about to apply it or has failed on it. */
export function manualUpdate(
  status:
    | {
        readonly newerVersion?: string | undefined;
        readonly patch?: { readonly release?: string | undefined } | undefined;
      }
    | null
    | undefined,
): string | undefined {
  const { newerVersion, patch } = status ?? {};
  return patch?.release === newerVersion ? undefined : newerVersion;
}

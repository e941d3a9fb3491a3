/** The catalog that Belay ships, and the checks of one that replaces it. `scripts/catalog.ts` writes the data file. */
import { DAY, type Millis } from '../../base/units.ts';
import data from './advisories.json' with { type: 'json' };
import { type BuildCatalog, buildCatalogSchema } from './buildCatalog.ts';

export const SHIPPED_CATALOG = data as BuildCatalog;

/** Throws an error that names the first invalid field. */
export function parseCatalog(json: string): BuildCatalog {
  let document: unknown;
  try {
    document = JSON.parse(json);
  } catch {
    // The parser's message quotes the text, which may be a secret that was named by mistake.
    throw new Error('it is not JSON');
  }
  const parsed = buildCatalogSchema.safeParse(document);
  if (parsed.success) return parsed.data;
  const [{ path = [], message = '' } = {}] = parsed.error.issues;
  throw new Error(`${path.join('.') || 'the document'} is invalid: ${message}`);
}

/** Allows one day, because the catalog's date has no time zone. */
export const isClockBehind = ({ date }: BuildCatalog, now: Millis): boolean => now < Date.parse(date) - DAY;

/** Why the catalog cannot show at this time that a build has no fault. Null while it is current. */
export function catalogAgeWarning(catalog: BuildCatalog, now: Millis): string | null {
  const { date, validUntil } = catalog;
  if (isClockBehind(catalog, now))
    return `the catalog of advisories is dated ${date}, which is in the future, so the clock or the catalog is wrong`;
  return now > Date.parse(validUntil) + DAY
    ? `the catalog of advisories dates from ${date}, and lacks the faults that were published since`
    : null;
}

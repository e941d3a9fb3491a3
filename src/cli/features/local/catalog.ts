/** `belay catalog`. */
import { usage } from '../../../base/error.ts';
import { formatList } from '../../../base/units.ts';
import { CATALOG, resolveVersion, SERIES } from '../../../model/index.ts';
import { catalogAgeWarning } from '../../../model/mongodb/advisories.ts';
import type { BuildCatalog } from '../../../model/mongodb/buildCatalog.ts';
import { alertedFaults, endOfSupport, type Fault, faultsOf } from '../../../model/mongodb/faults.ts';
import { loadCatalog } from '../../../server/core/catalogFile.ts';
import { type Context, inform, printData, structured, warn } from '../../core/context.ts';
import { table } from '../../core/output.ts';

const KINDS: Readonly<Record<Fault['kind'], string>> = {
  noLogin: 'no login',
  dataLoss: 'data loss',
  withdrawn: 'withdrawn',
  other: '–',
};

export async function catalog(
  context: Context,
  options: { readonly catalog?: string },
  version: string | undefined,
): Promise<void> {
  // A catalog has no advisories for other series, which would look like a build without faults.
  if (version !== undefined && resolveVersion(version).kind !== 'exact')
    throw usage(
      `${version} is not an exact release of a series that Belay knows`,
      'name a release such as 8.0.23 or 8.0.38-16',
    );
  const location = options.catalog ?? context.io.env['BELAY_CATALOG'];
  const known = await loadCatalog(location);
  const old = catalogAgeWarning(known, Date.now());
  if (old !== null) warn(context, old);
  if (version === undefined) return listBuilds(context, known);
  await listAdvisories(context, known, version);
  if (!location && !structured(context))
    inform(
      context,
      'This is the catalog that Belay ships. If the control plane has --catalog, give it here too.',
    );
}

async function listBuilds(context: Context, known: BuildCatalog): Promise<void> {
  if (structured(context)) return printData(context, CATALOG);
  if (context.output === 'name')
    return context.terminal.out(CATALOG.map(({ version }) => version).join('\n'));
  const rows = CATALOG.map((b) => [
    b.version,
    b.series,
    b.isDefault ? 'default' : b.deprecated ? 'deprecated' : '–',
    b.source.index,
    b.source.readOn,
    formatList(alertedFaults(known, b.version, true).map(({ id }) => id)) || '–',
  ]);
  context.terminal.out(table(['VERSION', 'SERIES', 'NOTE', 'SOURCE', 'READ ON', 'ADVISORY'], rows));
  context.terminal.err(
    `These are the preferred builds. Any release of ${SERIES.map(({ name, supported }) => `${name} (${supported.join(', ') || 'untested'})`).join(', ')} is accepted: belay install VERSION`,
  );
}

async function listAdvisories(context: Context, known: BuildCatalog, version: string): Promise<void> {
  const advisories = faultsOf(known, version, true);
  const lastDay = endOfSupport(known, version);
  if (structured(context)) return printData(context, { version, endOfSupport: lastDay, advisories });
  if (context.output === 'name') {
    for (const { id } of advisories) context.terminal.out(id);
    return;
  }
  const rows = advisories.map(({ id, kind, only, fixedIn = '–', summary }) => [
    id,
    KINDS[kind],
    only ?? '–',
    fixedIn,
    summary,
  ]);
  if (rows.length > 0)
    context.terminal.out(table(['ADVISORY', 'CRITICAL', 'ONLY', 'FIXED IN', 'SUMMARY'], rows));
  else inform(context, `The catalog of ${known.date} has no advisory for ${version}.`);
  if (lastDay !== undefined) inform(context, `End of support: ${lastDay}`);
  if (known.incomplete !== undefined) inform(context, `The catalog is incomplete: ${known.incomplete}`);
}

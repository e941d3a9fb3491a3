/** Recognises the resources of other operators, which the CLI expands into several objects. */
import { textAt } from '../schema/paths.ts';
import { type ConversionResult, unsupported } from './conversion.ts';

const KIND_BY_GROUP: ReadonlyMap<string, string> = new Map([
  ['psmdb.percona.com', 'PerconaServerMongoDB'],
  ['mongodbcommunity.mongodb.com', 'MongoDBCommunity'],
]);

const databaseKind = (document: unknown): string | undefined =>
  KIND_BY_GROUP.get(textAt(document, 'apiVersion')?.split('/')[0] ?? '');

export const isExpandable = (document: unknown): boolean =>
  databaseKind(document) === (textAt(document, 'kind') ?? '');

/** The refusal for such a resource where one object is expected; undefined for any other API version. */
export function refuseOtherOperator(document: unknown): ConversionResult | undefined {
  const kind = databaseKind(document);
  if (kind === undefined) return undefined;
  return isExpandable(document)
    ? unsupported(
        'apiVersion',
        `a ${kind} becomes several objects; use belay apply, or send the output of belay convert`,
      )
    : unsupported('kind', `only ${kind} is supported in this API version; remove this document`);
}

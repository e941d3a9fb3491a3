/** Expands a resource of the MongoDB Community or Percona operator into belay.dev/v1 documents. */
import { specSizeProblem } from '../../input/limits.ts';
import { API_VERSION } from '../../schema/meta.ts';
import { type Loose, mapAt, textAt, withoutNulls } from '../../schema/paths.ts';
import { ORIGIN_ANNOTATION } from '../conversion.ts';
import { convertMetadata } from '../mongodbCom.ts';
import type { Draft } from './common.ts';
import { convertCommunity } from './community.ts';
import { Field, type Findings, render } from './field.ts';
import { convertPercona } from './percona.ts';
import { reasonFor } from './reasons.ts';

interface Expanded {
  /** Not yet validated. */
  readonly value: Loose;
  /** Maps a path of `value` to the source document. */
  readonly origin: (path: string) => string;
}

/** Has no documents if there are problems. Findings have the paths of the source document. */
export interface Expansion extends Findings {
  readonly documents: readonly Expanded[];
}

export function expandResource(resource: Loose): Expansion {
  const tooLarge = specSizeProblem(resource);
  if (tooLarge !== undefined) return { documents: [], problems: [tooLarge], warnings: [] };
  const findings: Findings = { problems: [], warnings: [] };
  const root = new Field('', withoutNulls(resource), findings);
  const name = root.at('metadata.name').text() ?? '';
  if (name === '') root.at('metadata.name').refuse('is required');
  root.at('metadata.annotations').entries();
  for (const key of ['apiVersion', 'kind', 'metadata', 'status']) root.at(key).take();
  root
    .at('metadata.finalizers')
    .ignore('belay delete removes volumes unless you pass --keep-volumes, and keeps backups');
  const convert = resource['kind'] === 'MongoDBCommunity' ? convertCommunity : convertPercona;
  const drafts = convert(name, root.at('spec'));
  const seen = new Set<string>();
  for (const draft of drafts) {
    const id = `${draft.kind} ${draft.name}`;
    if (seen.has(id))
      draft.source.refuse(`becomes ${id}, like an earlier entry; remove or rename one of them`);
    seen.add(id);
  }
  const documents = drafts.map((draft) => documentOf(draft, mapAt(root.value)));
  for (const field of root.unused()) field.ignore(reasonFor(field.path));
  return { ...findings, documents: findings.problems.length === 0 ? documents : [] };
}

function documentOf({ kind, name, source, spec }: Draft, resource: Loose): Expanded {
  const origins = new Map<string, string>();
  const { annotations, ...shared } = mapAt(convertMetadata(resource['metadata'], undefined));
  const metadata = {
    ...shared,
    name,
    annotations: {
      ...(kind === 'MongoDB' && mapAt(annotations)),
      [ORIGIN_ANNOTATION]: textAt(resource, 'apiVersion'),
    },
  };
  const origin = (path: string): string => {
    for (const [to, from] of origins) if (isWithin(path, to)) return from + path.slice(to.length);
    return kind === 'MongoDB' || !isWithin(path, 'spec') ? path : source.path;
  };
  return { value: { apiVersion: API_VERSION, kind, metadata, spec: render(spec, 'spec', origins) }, origin };
}

const isWithin = (path: string, parent: string): boolean =>
  path.startsWith(parent) && /^($|[.[])/.test(path.slice(parent.length));

import { equalValues } from '../../base/equal.ts';
import type { Loose } from './paths.ts';

interface Stored {
  readonly apiVersion: string;
  readonly kind: string;
  readonly metadata: {
    readonly name: string;
    readonly namespace?: string | undefined;
    readonly uid?: string | undefined;
    readonly labels?: Readonly<Record<string, string>> | undefined;
    readonly annotations?: Readonly<Record<string, string>> | undefined;
  };
  readonly spec: unknown;
}

/** The part of an object that a user edits. */
export function editable({ apiVersion, kind, metadata, spec }: Stored): Loose {
  const { name, namespace, labels } = metadata;
  const annotations = Object.entries(metadata.annotations ?? {}).filter(
    ([key]) => !key.startsWith('belay.dev/'),
  );
  return {
    apiVersion,
    kind,
    metadata: {
      name,
      ...(namespace && { namespace }),
      ...(labels && { labels }),
      ...(annotations.length > 0 && { annotations: Object.fromEntries(annotations) }),
    },
    spec,
  };
}

export const sameDocument = (a: Stored, b: Stored): boolean =>
  a.metadata.uid === b.metadata.uid && equalValues(editable(a), editable(b));

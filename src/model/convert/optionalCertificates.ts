/**
 * `belay convert` cannot see the Secrets or the running database, which decide whether the certificate fields of a
 * `mongodb.com/v1` resource take effect. It marks its output, and admission decides as it does for the resource itself.
 */
import { type Loose, mapAt, textAt, valueAt } from '../schema/paths.ts';
import {
  Conversion,
  type ConversionResult,
  KEPT_FIELDS_ANNOTATION,
  keptAnnotation,
  keptFields,
  withoutUndefined,
} from './conversion.ts';
import { convertCertificates } from './security.ts';

/** Input only: it is not stored. */
const ANNOTATION = 'belay.dev/certificates';
const OPTIONAL = 'optional';

export const hasOptionalCertificates = (document: unknown): boolean =>
  textAt(document, 'kind') === 'MongoDB' &&
  textAt(document, 'metadata', 'annotations', ANNOTATION) === OPTIONAL;

function certificateFields(document: Loose): {
  readonly prefix: string | undefined;
  readonly ca: string | undefined;
  readonly requireClient: true | undefined;
  readonly x509: 'X509' | undefined;
} {
  const security = mapAt(document, 'spec', 'security');
  const prefix = textAt(security, 'tls', 'certsSecretPrefix') || undefined;
  return {
    prefix,
    ca: prefix && textAt(security, 'tls', 'ca'),
    requireClient:
      valueAt(security, ['authentication', 'requireClientTLSAuthentication']) === true || undefined,
    x509: textAt(security, 'authentication', 'internalCluster') === 'X509' ? 'X509' : undefined,
  };
}

const withAnnotations = (document: Loose, changes: Loose): Loose => ({
  ...document,
  metadata: {
    ...mapAt(document, 'metadata'),
    annotations: withoutUndefined({ ...mapAt(document, 'metadata', 'annotations'), ...changes }),
  },
});

/** Marks a converted document that has certificate fields. */
export function withOptionalCertificates(converted: Loose): Loose {
  const { prefix, requireClient, x509 } = certificateFields(converted);
  return prefix || requireClient || x509 ? withAnnotations(converted, { [ANNOTATION]: OPTIONAL }) : converted;
}

/** Removes the mark, and the certificate fields that do not take effect. */
export function resolveCertificates(
  document: Loose,
  stored: unknown,
  lacksCertificates = false,
): ConversionResult {
  const { prefix, ca, requireClient, x509 } = certificateFields(document);
  const security = mapAt(document, 'spec', 'security');
  const without = (section: string, fields: Loose): Loose => ({
    [section]: withoutUndefined({ ...mapAt(security, section), ...fields }),
  });
  const conversion = new Conversion('hosts', lacksCertificates);
  Object.assign(conversion.spec, mapAt(document, 'spec'), {
    security: {
      ...security,
      ...(prefix && without('tls', { certsSecretPrefix: undefined, ...(ca && { ca: undefined }) })),
      ...((requireClient || x509) &&
        without('authentication', {
          ...(requireClient && { requireClientTLSAuthentication: undefined }),
          ...(x509 && { internalCluster: undefined }),
        })),
    },
  });
  // The default of belay.dev/v1.
  if (valueAt(security, ['tls', 'mode']) === undefined) conversion.set('security.tls.mode', 'requireTLS');
  const source = {
    certsSecretPrefix: prefix,
    tls: { ca },
    authentication: { requireClientTLSAuthentication: requireClient, internalCluster: x509 },
  };
  convertCertificates({ security: source }, conversion, stored);
  const kept = { ...keptFields(mapAt(document, 'metadata', 'annotations')), ...conversion.kept };
  return {
    document: withAnnotations(
      { ...document, spec: conversion.spec },
      { [ANNOTATION]: undefined, [KEPT_FIELDS_ANNOTATION]: keptAnnotation(kept, stored) },
    ),
    problems: conversion.problems,
    warnings: [],
    report: conversion.report.filter(({ kind }) => kind === 'ignored'),
    origin: (same) => same,
  };
}

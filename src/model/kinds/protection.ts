/** The settings that keep clients away from a database's data. A backup records them, and a copy must not have weaker ones. */

import { z } from 'zod';
import type { DeepReadonly } from '../schema/fields.ts';
import { booleanAt, listAt, textAt } from '../schema/paths.ts';
import { TLS_MODES } from './security.ts';

export const protectionSchema = z.object({
  tlsMode: z.enum(TLS_MODES).describe('Its spec.security.tls.mode.'),
  clientCertificates: z.boolean().describe('Whether its clients needed a certificate.'),
  publicCidrs: z.array(z.string()).describe('The allowlist of its public routes; empty without any.'),
});
export type Protection = DeepReadonly<z.output<typeof protectionSchema>>;

export const allowLessProtectionField = z
  .boolean()
  .optional()
  .describe(
    "Accept a weaker TLS mode than the backup's database had, the lack of its client certificates, or public access that it did not allow.",
  );

export const protectionOf = (spec: unknown): Protection => ({
  tlsMode: TLS_MODES.find((mode) => mode === textAt(spec, 'security', 'tls', 'mode')) ?? 'requireTLS',
  clientCertificates:
    booleanAt(spec, 'security', 'authentication', 'requireClientTLSAuthentication') === true,
  publicCidrs:
    booleanAt(spec, 'exposure', 'enabled') === false ? [] : listAt(spec, 'exposure', 'cidrs').map(String),
});

/** The changes of a copy's spec after which it is as protected as its source. */
export function missingProtection(source: Protection, copy: Protection): readonly string[] {
  const hasWeakerTls = TLS_MODES.indexOf(copy.tlsMode) < TLS_MODES.indexOf(source.tlsMode);
  const lacksCertificates = source.clientCertificates && !copy.clientCertificates;
  const added = copy.publicCidrs.filter((cidr) => !source.publicCidrs.includes(cidr));
  return [
    ...(hasWeakerTls ? [`set spec.security.tls.mode to ${source.tlsMode}`] : []),
    ...(lacksCertificates ? ['set spec.security.authentication.requireClientTLSAuthentication to true'] : []),
    ...(added.length > 0 ? [`remove ${added.join(', ')} from spec.exposure.cidrs`] : []),
  ];
}

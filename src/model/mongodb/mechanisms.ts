/**
 * Carries spec.security.authentication.modes to the agent, as setParameter.authenticationMechanisms of the member's
 * configuration. A list is enforced. A comma-separated string is what the first release sent and never rendered; it stays
 * unrendered and byte-identical, so that neither an upgrade nor a crash restart changes who can log in.
 */
import { type Loose, mapAt, valueAt } from '../schema/paths.ts';

/** SCRAM-SHA-256 is always included, because members and system users authenticate with it. */
export function withMechanisms(config: Loose, modes: readonly string[], enforce: boolean): Loose {
  const names = [...new Set(['SCRAM-SHA-256', ...modes])].map((mode) =>
    mode === 'X509' ? 'MONGODB-X509' : mode,
  );
  const authenticationMechanisms = enforce ? names.toSorted() : names.join(',');
  return { ...config, setParameter: { authenticationMechanisms, ...mapAt(config, 'setParameter') } };
}

/** The value of the server parameter, or null when the server keeps its default. */
export function enforcedMechanisms(config: Loose): string | null {
  const names = valueAt(config, ['setParameter', 'authenticationMechanisms']);
  return Array.isArray(names) ? names.join(',') : null;
}

import type { MemberFacts } from '../../protocol/facts.ts';
import { readText } from '../files.ts';
import { serviceManager } from './launch.ts';

/** Reads the file that the process was started with, because an adopted process may predate this agent. */
export function readEnforced(configFile: string): NonNullable<MemberFacts['enforced']> {
  const config = readText(configFile) ?? '';
  return {
    authenticationModes: /^ {2}authenticationMechanisms: /m.test(config),
    ...(/^ {4}allowConnectionsWithoutCertificates: false$/m.test(config) ? { clientCertificates: true } : {}),
    resourceLimits: serviceManager() !== null,
  };
}

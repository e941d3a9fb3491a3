/** The registration of agents in pods. */

import { z } from 'zod';
import { KIB } from '../base/units.ts';
import { podHostnameText } from '../model/kinds/kubernetes.ts';
import { routes } from './route.ts';
import { flag, list, object, text } from './schema.ts';

export const registrationRequest = z.object({
  project: z.string().max(63),
  key: z.string().max(1000),
  hostname: podHostnameText(),
  csrPem: z.string().max(10_000).includes('-----BEGIN CERTIFICATE REQUEST-----'),
});

const registration = object({
  certificatePem: text,
  caPem: text,
  urls: list(text),
  listed: flag,
  joins: flag,
});

export const PODS = routes('Host', {
  registerPodAgent: {
    route: 'POST /agents/api/belay/v1/register',
    summary: 'Exchange the agent key of a project for the certificate of an agent in a pod',
    loses: [],
    role: 'anyone',
    // An agent that cannot reach the channel registers repeatedly, which must not displace the records of changes.
    audit: 'sign-in',
    body: registrationRequest,
    bodyLimit: 64 * KIB,
    responses: { 200: ['The certificate, the CA and the URLs of the agent channel', registration] },
  },
});

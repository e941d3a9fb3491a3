/** Lets real certificates expire while Belay is stopped, by swapping them for ones that last a few seconds. */
import { X509Certificate } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { layoutOf } from '../../../src/agent/core/layout.ts';
import { makeSigningRequest } from '../../../src/channel/index.ts';
import { memberCertificateSecret } from '../../../src/mongodb/effects/core/names.ts';
import { withMember } from '../../../src/mongodb/plan/core/state.ts';
import type { State } from '../../../src/mongodb/plan/core/types.ts';
import { openCertificateAuthority } from '../../../src/security/ca.ts';
import { loadMasterKey } from '../../../src/security/master-key.ts';
import { openSecrets } from '../../../src/security/secrets.ts';
import type { CertificateAuthority } from '../../../src/security/types.ts';
import { StoredDatabaseCas } from '../../../src/server/auth/databaseCas.ts';
import { enrollHost } from '../../../src/server/auth/hostKeys.ts';
import { masterKeyFile, storeUrlOf } from '../../../src/server/auth/masterKey.ts';
import { systemClock as clock } from '../../../src/server/core/clock.ts';
import { openStore } from '../../../src/store/open.ts';
import type { Database } from '../database.ts';
import { killChild } from '../hosts.ts';
import type { Site } from './site.ts';

const LIFE = 6_000;

const readJson = (file: string) => JSON.parse(readFileSync(file, 'utf8'));
const patchJson = (file: string, change: object): void =>
  writeFileSync(file, JSON.stringify({ ...readJson(file), ...change }));

/** Expires the certificates of these hosts' members and agents. Leaves the agents and the control plane stopped. */
export async function expireCertificates(
  site: Site,
  db: Database,
  hosts: readonly string[],
  reboot: boolean,
): Promise<void> {
  const { stack } = site;
  const [login, rows] = [await db.login(), await db.members()];
  const uid = (await stack.object('mongodb', db.name))?.metadata.uid ?? '';
  await killChild(stack.server.process);
  for (const host of hosts) await killChild(stack.agents.get(host));
  const data = path.join(stack.dir, 'server');
  const store = await openStore(storeUrlOf(data), { clock });
  const secrets = await openSecrets(
    store,
    await loadMasterKey({ file: masterKeyFile(data), environment: {} }),
  );
  const controlPlaneCa = await openCertificateAuthority(secrets, clock, { organization: 'Belay' });
  const ca = await new StoredDatabaseCas({ secrets, store, clock, controlPlaneCa, changed: () => {} }).read(
    uid,
  );
  const stored = await store.loadState(uid);
  let state = stored?.value as State;
  for (const { name, host, address, serviceId, activated } of state.members) {
    if (!host || !hosts.includes(host) || !serviceId || !activated?.certificate) continue;
    const { combinedPem } = await ca.issue({
      commonName: name,
      organizationalUnit: uid,
      names: [name, address ?? name, 'localhost', '127.0.0.1', '::1'],
      usages: ['server', 'client'],
      validForMillis: LIFE,
    });
    const pem = combinedPem.reveal();
    const { validToDate, fingerprint256 } = new X509Certificate(pem);
    const fingerprint = fingerprint256.replaceAll(':', '').toLowerCase();
    const certificate = { ...activated.certificate, notAfter: validToDate.getTime(), fingerprint };
    state = withMember(state, name, { activated: { ...activated, certificate } });
    await secrets.put(memberCertificateSecret(uid, name), combinedPem);
    const files = layoutOf(stack.agentDir(host)).service(serviceId);
    patchJson(files.goalConfig, { certificatePem: pem, certificatesOnline: true });
    writeFileSync(files.certificate, pem);
    const row = rows.find((member) => member.name === name);
    const rotation = !reboot && row && db.commandOn(row, { rotateCertificates: 1 }, login).catch(() => null);
    // A member that is restarting reads the file at its next start.
    if (!(await Promise.race([rotation, setTimeout(LIFE, null)]))) await site.killServers(host);
  }
  await store.commit({ state: { uid, version: stored?.version ?? 0, value: state } });
  const sign: CertificateAuthority['sign'] = (csr, request) =>
    controlPlaneCa.sign(csr, { ...request, validForMillis: LIFE });
  for (const host of hosts) {
    const { keyPem, csrPem } = await makeSigningRequest(host);
    const certificatePem = await enrollHost({ store, ca: { sign } as CertificateAuthority }, host, csrPem);
    const file = layoutOf(stack.agentDir(host)).identity;
    patchJson(file, { identity: { ...readJson(file).identity, keyPem, certificatePem } });
  }
  await store.close();
  await setTimeout(LIFE);
}

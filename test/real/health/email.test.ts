/** E-mail through a real SMTP server. */
import tls from 'node:tls';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { secret } from '../../../src/base/secret.ts';
import type { Alert } from '../../../src/protocol/notifications.ts';
import { sendEmail } from '../../../src/server/features/notifications/email.ts';
import { makeCertificate, type TestCertificate } from '../../support/certificates.ts';
import { type CliRig, makeCli } from '../../support/cli/rig.ts';
import { type Mailpit, SMTP_LOGIN, startMailpit } from '../../support/mailpit.ts';
import { freePorts } from '../../support/stack.ts';

const TRUSTED = tls.getCACertificates();
let cli: CliRig;
let ca: TestCertificate;

beforeAll(async () => {
  [cli, ca] = await Promise.all([makeCli(), makeCertificate('mail CA')]);
  tls.setDefaultCACertificates([ca.cert]);
});
afterAll(async () => {
  tls.setDefaultCACertificates(TRUSTED);
  await cli.close();
});

async function server(...options: Parameters<typeof startMailpit>): Promise<Mailpit> {
  const mailpit = await startMailpit(...options);
  onTestFinished(() => mailpit.close());
  return mailpit;
}

/** The output of a test notification. */
async function sendTest(url: string, to = 'dba@example.com'): Promise<string> {
  const flags = ['--url-file', '-', '--from', 'belay@example.com', '--to', to];
  expect(await cli.belay(['notifications', 'set', 'dbas', ...flags], { stdin: url })).toMatchObject({
    code: 0,
  });
  const { out, err } = await cli.belay(['notifications', 'test', 'dbas']);
  const listed = await cli.belay(['notifications', 'list', '-o', 'json']);
  expect(JSON.stringify([out, err, listed, cli.api.lines])).not.toContain('canary');
  return out + err;
}

test.each([
  ['smtp', 'starttls'],
  ['smtps', 'tls'],
] as const)('%s:// logs in over %s', async (scheme, mode) => {
  const { address, mails } = await server({ mode, ca });
  expect
    .soft(await sendTest(`${scheme}://belay:canary-wrong@${address}`))
    .toContain('refused the user or password (535)');
  expect.soft(await sendTest(`${scheme}://${address}`)).toContain('needs a login (530)');
  expect(await sendTest(`${scheme}://${SMTP_LOGIN}@${address}`, 'a@example.com, b@example.com')).toContain(
    'accepted',
  );
  expect(await mails()).toMatchObject([
    {
      Subject: '[Belay] Test: belay',
      Username: 'belay',
      From: { Address: 'belay@example.com' },
      To: [{ Address: 'a@example.com' }, { Address: 'b@example.com' }],
    },
  ]);
});

test('nothing is sent to a server without STARTTLS, unless the URL allows it', async () => {
  const { address, mails } = await server();
  expect.soft(await sendTest(`smtp://${SMTP_LOGIN}@${address}`)).toContain('refused STARTTLS');
  expect.soft(await sendTest(`smtps://${SMTP_LOGIN}@${address}`)).toContain('smtps:// one with TLS');
  expect(await mails()).toEqual([]);
  expect(await sendTest(`smtp://${address}?starttls=false`)).toContain('accepted');
  expect(await mails()).toHaveLength(1);
});

test('the greeting has a domain name', async () => {
  const { address, latestHeaders } = await server();
  await sendTest(`smtp://${address}?starttls=false`);
  expect((await latestHeaders())['Received']?.[0]).toMatch(/^from [\w-]+\.[\w.-]+ /);
});

test('nothing is sent to a server whose certificate has another CA or name', async () => {
  const other = await makeCertificate('other CA');
  for (const mode of ['starttls', 'tls'] as const)
    for (const certificate of [{ ca: other }, { ca, name: 'mail.example.com' }]) {
      const { address, mails } = await server({ mode, ...certificate });
      const url = `${mode === 'tls' ? 'smtps' : 'smtp'}://${SMTP_LOGIN}@${address}`;
      expect.soft(await sendTest(url)).toContain('NODE_EXTRA_CA_CERTS');
      expect(await mails()).toEqual([]);
    }
});

test('refused recipients, a closed port and a server that does not greet are named', async () => {
  const { address, mails } = await server();
  const url = `smtp://${address}?starttls=false`;
  expect.soft(await sendTest(url, 'a@example.org')).toContain('refused every recipient');
  expect.soft(await sendTest(url, 'a@example.org,b@example.com')).toContain('refused a@example.org');
  expect(await mails()).toHaveLength(1);
  expect.soft(await sendTest(`smtp://127.0.0.1:${(await freePorts(1))[0]}`)).toContain('(ECONNREFUSED)');
  const silent = await server({ mode: 'tls', ca });
  expect(await sendTest(`smtp://${silent.address}`)).toContain('did not answer within 20 s');
});

test("users' text stays text in the headers and the body", async () => {
  const { address, mails } = await server();
  const text = 'ü <b>x</b>\r\nBcc: c@example.com\r\n.\r\nResolved NotWritable: shop/orders';
  const alert: Alert = {
    key: 'k',
    state: 'firing',
    type: 'NotWritable',
    severity: 'critical',
    kind: 'MongoDB',
    namespace: 'shop',
    name: text,
    message: text,
    remedies: [{ description: text, command: 'belay host lost db1', losesData: true }],
    startedAt: '2026-03-02T09:14:05Z',
  };
  const settings = { format: 'email', from: 'belay@example.com', to: ['dba@example.com'] } as const;
  expect(
    await sendEmail(secret(`smtp://${address}?starttls=false`), settings, { id: 'n1', alerts: [alert] }),
  ).toBeNull();
  const line = text.replaceAll('\r\n', ' ');
  const [mail] = await mails();
  expect(mail).toMatchObject({
    Subject: `[Belay] CRITICAL NotWritable: shop/${line}`,
    MessageID: 'n1@example.com',
    Bcc: [],
    HTML: '',
  });
  expect(mail?.Text.trimEnd().split(/\r?\n/)).toEqual([
    `NotWritable: shop/${line}`,
    `  ${line}`,
    '  critical, since 2026-03-02T09:14:05Z',
    `  - CAN LOSE DATA: ${line}:`,
    '      belay host lost db1',
  ]);
});

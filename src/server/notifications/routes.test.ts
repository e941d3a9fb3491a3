import { afterEach, beforeEach, expect, test } from 'vitest';
import { type CliRig, makeCli } from '../../../test/support/cli/rig.ts';
import { type Receiver, startReceiver, URL_SECRET } from '../../../test/support/receiver.ts';
import { secret } from '../../base/secret.ts';
import type { Alert } from '../../protocol/notifications.ts';
import { sendWebhook, slackText } from './webhook.ts';

const PATH = '/api/v1/notification-destinations';
let cli: CliRig;
let receiver: Receiver;

beforeEach(async () => {
  [cli, receiver] = await Promise.all([makeCli(), startReceiver()]);
});
afterEach(() => Promise.all([cli.close(), receiver.close()]));

const set = (url: string, ...flags: string[]): ReturnType<CliRig['belay']> =>
  cli.belay(['notifications', 'set', 'oncall', '--url-file', '-', ...flags], { stdin: `${url}\n` });

test('only an admin of the whole installation has access', async () => {
  const { api } = cli;
  await set(receiver.url);
  const scoped = await api.tokens.createApiToken({
    name: 'team',
    role: 'admin',
    namespaces: ['shop'],
    validFor: null,
  });
  for (const token of [scoped.token.reveal(), api.token.operator, api.token.viewer]) {
    const answers = await Promise.all([
      api.call('GET', PATH, { token }),
      api.call('PUT', `${PATH}/x`, { token, body: { url: receiver.url, namespaces: ['shop'] } }),
      api.call('POST', `${PATH}/oncall/test`, { token }),
      api.call('DELETE', `${PATH}/oncall`, { token }),
    ]);
    expect(answers.map(({ status }) => status)).toEqual([403, 403, 403, 403]);
  }
  expect(receiver.requests).toEqual([]);
});

test('a destination is set, tested, listed and removed, and its URL appears nowhere', async () => {
  const runs = [await set(receiver.url.replace('//', '//bot:p%40ss@'), '--namespaces', 'shop,hr')];
  const run = async (...words: string[]): Promise<(typeof runs)[number]> =>
    runs[runs.push(await cli.belay(['notifications', ...words])) - 1]!;
  expect(await run('test', 'oncall')).toMatchObject({ code: 0 });
  expect(receiver.requests).toMatchObject([
    { headers: { authorization: `Basic ${btoa('bot:p@ss')}` }, body: { alerts: [{ type: 'Test' }] } },
  ]);
  receiver.answer = { status: 302, headers: { location: receiver.url } };
  expect(await run('test', 'oncall')).toMatchObject({ code: 1, err: expect.stringContaining('status 302') });
  expect(receiver.requests).toHaveLength(2);
  expect((await run('list')).out).toMatch(/oncall +generic +127.0.0.1 +shop,hr +0 +0 +none yet/);
  await run('list', '-o', 'json');
  expect(await run('set', 'x', '--url-file', receiver.url)).toMatchObject({ code: 2 });
  expect(await run('test', receiver.url)).toMatchObject({ code: 2 });
  runs.push(await set(`ftp://127.0.0.1/${URL_SECRET}`));
  expect(runs.at(-1)).toMatchObject({ code: 4, err: expect.stringContaining('http or https') });
  expect(await run('remove', 'oncall')).toMatchObject({ code: 0 });
  expect((await run('test', 'oncall')).err).toContain('does not exist');
  const audit = (await cli.api.call('GET', '/api/v1/audit')).text;
  expect(audit).toContain('NotificationDestination/oncall');
  expect(JSON.stringify([runs, audit, cli.api.lines])).not.toContain(URL_SECRET);
});

test('a failure names its cause and the delay that the receiver asks for', async () => {
  const send = (): ReturnType<typeof sendWebhook> =>
    sendWebhook(secret(receiver.url), 'generic', { id: 'a', alerts: [] });
  receiver.answer = { status: 429, headers: { 'retry-after': '30', connection: 'close' } };
  expect(await send()).toEqual({ message: 'the receiver answered with status 429', retryAfter: 30_000 });
  await receiver.close();
  expect(await send()).toEqual({ message: 'cannot reach the receiver (ECONNREFUSED)' });
});

const alert = (name: string, message: string): Alert => ({
  key: name,
  state: 'firing',
  type: 'Blocked',
  severity: 'warning',
  kind: 'MongoDB',
  namespace: 'shop',
  name,
  message,
  remedies: [{ description: message, command: 'belay host lost db1', losesData: true }],
  startedAt: '',
});

test("users' text cannot mention, link or leave its code block in Slack", () => {
  const escaped = 'ˋˋˋ &lt;!channel&gt; &lt;https://example.com|*x*&gt; &amp;lt;';
  expect(slackText([alert('orders', '``` <!channel> <https://example.com|*x*> &lt;')])).toBe(
    `⚠️ *Blocked: shop/orders*\n\`\`\`\n${escaped}\n- CAN LOSE DATA: ${escaped}:\n  belay host lost db1\n\`\`\``,
  );
});

test('a long Slack message still names every database, within the limit of Slack', () => {
  const text = slackText(Array.from({ length: 100 }, (_, i) => alert(`db${i}`, 'x'.repeat(600))));
  expect(text.match(/Blocked: shop\/db\d+/g)).toHaveLength(100);
  expect(text).toContain('belay describe mongodb db99 -n shop');
  expect(text.length).toBeLessThan(40_000);
});

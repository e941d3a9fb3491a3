// @module-tag real-periods
import { expect, onTestFinished, test } from 'vitest';
import { inspect, launchBrowser, openPage } from '../../support/browser.ts';
import { Database } from '../../support/database.ts';
import { LONG, Stack } from '../../support/stack.ts';

test(
  "a member's menu makes it the primary",
  async () => {
    const stack = await Stack.start();
    onTestFinished(() => stack.stop());
    const db = await Database.create(stack, 'orders', { type: 'ReplicaSet', members: 3 });
    const browser = await launchBrowser();
    onTestFinished(() => browser.close());
    const errors: string[] = [];
    const page = await openPage(browser, stack.server.url, errors);
    await page.goto((await stack.server.api.request<{ path: string }>('POST', '/api/v1/sign-in-links')).path);
    await page.getByRole('link', { name: 'orders' }).first().click();
    const { name } = await db.member({ state: 'SECONDARY' });
    await page.getByRole('button', { name: `Actions for ${name}` }).click();
    await page.getByRole('menuitem', { name: `Make ${name} primary` }).click();
    await page.getByText('take over as primary').waitFor();
    expect(await inspect(page, 'switchover')).toEqual([]);
    await page.getByRole('dialog').getByRole('button', { name: 'Apply plan' }).click();
    await db.member({ name, state: 'PRIMARY' });
    await page
      .getByText(/^Complete$/)
      .first()
      .waitFor();
    expect(errors).toEqual([]);
  },
  LONG,
);

import { test } from 'vitest';
import { expectPageToRun } from '../support/pages.ts';

test('README.md: every command does what the page shows', () => expectPageToRun('README.md'));

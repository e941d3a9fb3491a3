/** The console's routes. The console must have a view for each, and the server answers each with the console's page. */
export const CONSOLE_ROUTES = [
  '/',
  '/new',
  '/adopt',
  '/migrate',
  '/databases/:namespace/:name/:tab?',
  '/incidents',
  '/incidents/:namespace/:id',
  '/storages',
  '/hosts',
  '/notifications',
  '/production',
  '/access',
  '/tokens',
  '/audit',
] as const;

export type ConsoleRoute = (typeof CONSOLE_ROUTES)[number];

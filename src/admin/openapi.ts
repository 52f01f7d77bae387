import { VERSION } from '../lib/version.ts';
import type { Route } from './route.ts';

const ERROR_CONTENT = { 'application/json': { schema: { $ref: '#/components/schemas/Error' } } };

/** Builds the OpenAPI description from the table that also registers the routes. */
export function describeApi(routes: readonly Route[], hasToken = false): object {
  const paths: Record<string, object> = {};
  for (const route of routes) {
    const segments = route.path.map((segment) => {
      const name = parameterName(segment);
      return name === undefined ? segment : `{${name}}`;
    });
    const path = `/${segments.join('/')}`;
    const operation = describeOperation(route, hasToken && !route.isPublic);
    paths[path] = { ...paths[path], [route.body ? 'post' : 'get']: operation };
  }
  return {
    openapi: '3.1.0',
    info: {
      title: 'Headgate admin API',
      version: VERSION,
      description: 'No GET operation changes state, and each also answers HEAD.',
    },
    paths,
    components: {
      securitySchemes: {
        adminToken: { type: 'http', scheme: 'bearer', description: 'The admin.token setting' },
        groupToken: { type: 'http', scheme: 'bearer', description: 'From "headgate groups token"' },
      },
      schemas: { Error: { type: 'object', properties: { error: { type: 'string' } } } },
    },
  };
}

function parameterName(segment: string): string | undefined {
  if (segment === '**') return 'path';
  return segment.startsWith(':') ? segment.slice(1) : undefined;
}

function describeOperation(route: Route, needsToken: boolean): object {
  const {
    path,
    description,
    query = {},
    errors = {},
    produces = ['application/json'],
    body,
  } = route;
  const schema = { type: 'string' };
  const failures = Object.entries({
    ...errors,
    ...(needsToken && { 401: 'The token is missing or incorrect' }),
    default: 'The request is invalid, failed or timed out',
  });
  return {
    summary: description,
    ...(needsToken && {
      security: [{ adminToken: [] }, ...(route.acceptsGroupToken ? [{ groupToken: [] }] : [])],
    }),
    parameters: [
      ...path
        .flatMap((segment) => parameterName(segment) ?? [])
        .map((name) => ({ name, in: 'path', required: true, schema })),
      ...Object.entries(query).map(([name, text]) => ({
        name,
        in: 'query',
        description: text,
        schema,
      })),
    ],
    ...(body && {
      requestBody: {
        required: true,
        description: `At most ${body.maxBytes} bytes`,
        content: { 'application/json': { schema: body.schema } },
      },
    }),
    responses: {
      200: { description, content: Object.fromEntries(produces.map((type) => [type, {}])) },
      ...Object.fromEntries(
        failures.map(([status, text]) => [status, { description: text, content: ERROR_CONTENT }]),
      ),
    },
  };
}

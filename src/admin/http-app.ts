import type { RequestListener, Server, ServerResponse } from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import { pipeline, Readable } from 'node:stream';
import { setImmediate } from 'node:timers/promises';
import { type FastifyError, type FastifyReply, type FastifyRequest, fastify } from 'fastify';
import type { Log } from '../../actors/ports.ts';
import { isLoopback } from '../config/security-checks.ts';
import { clientHost } from '../lib/client-host.ts';
import { systemClock } from '../lib/clock.ts';
import { requestSlicer } from '../lib/time-slicer.ts';
import { withTimeout } from '../lib/with-timeout.ts';
import { outageText } from './api/diagnosis/outage-finding.ts';
import { AuditLog } from './audit-log.ts';
import { CONSOLE_REDIRECT, isFromBrowser } from './console-assets.ts';
import { checkHost } from './host-check.ts';
import { ABANDONED, HttpError } from './http-error.ts';
import { monitoringRoutes } from './instance-routes.ts';
import { HEADER_BYTES_MAX } from './request-limits.ts';
import type { HttpResponse } from './route.ts';
import { json, parseRequest, type Route, type RouteRequest } from './route.ts';
import { routesFor } from './routes.ts';
import { requireLoaded } from './scope.ts';
import type { AdminOptions } from './server.ts';
import { checkToken, type TokenCheck } from './token-check.ts';

const RESPONSE_TIMEOUT_MS = 10_000;
const STREAM_IDLE_TIMEOUT_MS = 30_000;
const STREAM_TIMEOUT_MS = 30 * 60_000;
const CHUNK_BYTES = 64 * 1_024;
const PIPELINED_MAX = 32;
const COMMON_HEADERS = { 'cache-control': 'no-store', 'x-content-type-options': 'nosniff' };

/** Attaches a Fastify application with the admin routes to a server that is not yet listening. */
export async function attachApp(server: Server, options: AdminOptions): Promise<void> {
  const { listen, log, allowedHosts = [], portKind = 'admin' } = options;
  const audit = new AuditLog(log, options.clock);
  // A request is logged when its outcome is known, even if its client has disconnected by then.
  const respond = (reply: FastifyReply, response: HttpResponse) => {
    audit.end(reply.request, response);
    return send(reply, response, log);
  };
  const onError = (error: FastifyError, request: FastifyRequest, reply: FastifyReply) => {
    respond(reply, errorResponse(error, request, log));
  };
  const app = fastify({
    serverFactory: (handler) => server.on('request', limitPipelining(handler)),
    routerOptions: {
      ignoreTrailingSlash: true,
      ignoreDuplicateSlashes: true,
      maxParamLength: HEADER_BYTES_MAX,
    },
    // By default, Ajv repairs an invalid body instead of rejecting it.
    ajv: { customOptions: { coerceTypes: false, removeAdditional: false } },
    frameworkErrors: onError,
  });
  // Browsers let any origin post plain text, but not JSON.
  app.removeContentTypeParser('text/plain');
  app.setErrorHandler(onError);
  app.addHook('onRequest', validateRequest);

  // An event stream or a download must not outlast the token with which it began.
  const authorized = new Map<ServerResponse, () => TokenCheck>();
  options.tokens?.onChange(() => {
    for (const [response, check] of authorized) {
      if (check().rejection !== undefined) response.destroy();
    }
  });

  let checksHost = allowedHosts.length > 0;
  server.once('listening', () => {
    checksHost ||= isLoopback((server.address() as AddressInfo).address);
  });
  for (const route of routesFor(portKind, options.apiRoutes, options.tokens !== undefined)) {
    // Probes and scrapers use arbitrary host names, and their routes reveal no group data.
    const isPrivate = !monitoringRoutes.includes(route);
    const leadsToConsole = portKind === 'admin' && route.path.length === 0;
    app.route({
      url: `/${route.path.join('/')}`,
      method: route.body ? 'POST' : ['GET', 'HEAD'],
      ...(route.body && { bodyLimit: route.body.maxBytes, schema: { body: route.body.schema } }),
      onRequest: async (request, reply) => {
        const { headers, url } = request;
        const check = () => checkToken(headers.authorization, options.tokens?.current, route, url);
        const token = check();
        audit.begin(request, route, token.kind);
        if (checksHost && isPrivate) checkHost(request.hostname, [listen.host, ...allowedHosts]);
        if (route.isPublic) return;
        // A browser has no token yet. The console asks for it.
        if (leadsToConsole && isFromBrowser(headers)) return respond(reply, CONSOLE_REDIRECT);
        enforce(token, reply, options);
        authorized.set(reply.raw, check);
        reply.raw.once('close', () => authorized.delete(reply.raw));
        return undefined;
      },
      handler: async ({ url, body }, reply) => {
        const closed = new AbortController();
        reply.raw.once('close', () => closed.abort(ABANDONED));
        const request = parseRequest(route, url, body, closed.signal);
        return respond(
          reply,
          await handleWithTimeout(route, request, options).catch((error: unknown) => {
            throw withOutageCause(error, options);
          }),
        );
      },
    });
  }
  await app.ready();
}

/** Node.js dispatches all requests in a packet at once, and does not stop reading while they wait. */
function limitPipelining(handler: RequestListener): RequestListener {
  const unanswered = new WeakMap<Socket, number>();
  return (request, response) => {
    const { socket } = request;
    const add = (delta: number) => unanswered.set(socket, (unanswered.get(socket) ?? 0) + delta);
    if (unanswered.get(socket) === PIPELINED_MAX) {
      socket.destroy();
      return;
    }
    add(1);
    response.once('close', () => add(-1));
    handler(request, response);
  };
}

function enforce(
  { kind, rejection }: TokenCheck,
  reply: FastifyReply,
  { recorder, portKind: port = 'admin' }: AdminOptions,
): void {
  // The console reads this header, and then hides the controls that cannot work.
  if (kind === 'read-only') reply.raw.setHeader('headgate-access', kind);
  if (rejection === undefined) return;
  if (rejection.status === 401) {
    const { headers, ip } = reply.request;
    const reason = headers.authorization === undefined ? 'protocol' : 'credentials';
    const detail = rejection.message;
    recorder?.authenticationFailed({ port, reason, client: clientHost(ip), detail });
    reply.header('www-authenticate', 'Bearer realm="Headgate"');
  }
  throw rejection;
}

/** Rejects an unknown path, a wrong method or an unexpected body before the body is read. */
async function validateRequest(request: FastifyRequest, reply: FastifyReply): Promise<void> {
  const { method, url } = request;
  if (request.is404) {
    const allowed = request.server.findRoute({ method: 'POST', url }) ? ['POST'] : ['GET', 'HEAD'];
    if (!allowed.includes(method)) {
      reply.header('allow', allowed.join(', '));
      throw new HttpError(405, `Method ${method} is not allowed; use ${allowed[0]}`);
    }
  }
  if (method !== 'POST' && hasBody(request))
    throw new HttpError(400, `A ${method} request must not have a body`);
  if (request.is404)
    throw new HttpError(404, `Unknown path ${url}. GET / lists the available paths.`);
}

function hasBody({ headers }: FastifyRequest): boolean {
  return headers['transfer-encoding'] !== undefined || Number(headers['content-length'] ?? 0) > 0;
}

async function handleWithTimeout(
  route: Route,
  request: RouteRequest,
  options: AdminOptions,
): Promise<HttpResponse> {
  const timeoutMs = options.responseTimeoutMs ?? RESPONSE_TIMEOUT_MS;
  const pending = handleInScope(route, request, options);
  const response = await withTimeout(systemClock, timeoutMs, pending);
  if (response !== undefined) return response;
  // A stream that becomes ready after the timeout has no reader to release it.
  pending.then(({ body }) => body instanceof Readable && body.destroy()).catch(() => undefined);
  throw new HttpError(503, `The request timed out after ${timeoutMs} ms`, { code: 'unavailable' });
}

/** With the Kafka store, the shards go away with the brokers, so no diagnosis can name the cause. */
function withOutageCause(error: unknown, options: AdminOptions): unknown {
  const outage = options.outage?.();
  if (!(error instanceof HttpError) || error.status !== 503 || outage?.endedMsAgo !== 0)
    return error;
  const message = `At present, ${outageText(outage)}. ${error.message}`;
  return new HttpError(503, message, { ...error.body, cause: error });
}

async function handleInScope(
  route: Route,
  request: RouteRequest,
  options: AdminOptions,
): Promise<HttpResponse> {
  const { scope, isLiveView } = route;
  const { groupId, url, signal } = request;
  await requestSlicer.turn();
  if (scope.kind === 'thisInstance' || (scope.kind === 'groupOwner' && groupId === ''))
    return route.handle(request, options);
  const handle = async () => {
    // The relay turns an error into a response, which other consoles would then share.
    if (options.relay !== undefined)
      return options.relay
        .handle(route, request)
        .finally(() => isLiveView && signal.throwIfAborted());
    requireLoaded(scope, groupId, options);
    return route.handle(request, options);
  };
  // A shared view stops when the client that began it has gone, so a client that still waits begins it again.
  const share = (): Promise<HttpResponse> =>
    options.live.share(groupId || null, url, handle).catch((error: unknown) => {
      if (error !== ABANDONED || signal.aborted) throw error;
      return share();
    });
  return streamIfLarge(await (isLiveView ? share() : handle()));
}

/** Streams a large body, so that the server disconnects a client that stops reading it. */
function streamIfLarge(response: HttpResponse): HttpResponse {
  const { body } = response;
  return Buffer.isBuffer(body) && body.length > CHUNK_BYTES
    ? { ...response, body: Readable.from(chunksOf(body)) }
    : response;
}

async function* chunksOf(body: Buffer): AsyncGenerator<Buffer> {
  for (let start = 0; start < body.length; start += CHUNK_BYTES) {
    yield body.subarray(start, start + CHUNK_BYTES);
    await setImmediate();
  }
}

function errorResponse(error: FastifyError, request: FastifyRequest, log: Log): HttpResponse {
  const { status, body } = toHttpError(error, request, log);
  // A rejected request may have an unread body, so its connection must not be reused.
  const shouldClose = status === 400 || status === 405 || hasBody(request);
  return { ...json(body), status, headers: shouldClose ? { connection: 'close' } : {} };
}

function toHttpError(error: FastifyError, request: FastifyRequest, log: Log): HttpError {
  const { url } = request;
  if (error instanceof HttpError) return error;
  if (error.code === 'FST_ERR_BAD_URL') {
    return new HttpError(400, `Invalid path ${url.split('?')[0]}: expected percent-encoded UTF-8`);
  }
  if (error.code === 'FST_ERR_CTP_INVALID_MEDIA_TYPE')
    return new HttpError(415, 'Unsupported Media Type. Send "Content-Type: application/json".');
  if (error.code === 'FST_ERR_CTP_BODY_TOO_LARGE') {
    const { bodyLimit } = request.routeOptions;
    return new HttpError(413, `The request body is too large: the limit is ${bodyLimit} bytes`);
  }
  const unknownField = error.validation?.[0]?.params['additionalProperty'];
  if (unknownField !== undefined)
    return new HttpError(
      400,
      `${error.message}: "${unknownField}". /openapi.json lists the fields.`,
    );
  const { statusCode = 500 } = error;
  if (statusCode < 500) return new HttpError(statusCode, error.message);
  log.error({ error, url }, 'Admin request failed');
  return new HttpError(500, 'Internal error; see the coordinator log');
}

function send(reply: FastifyReply, response: HttpResponse, log: Log): FastifyReply {
  const { status, contentType, body } = response;
  const headers = { ...COMMON_HEADERS, 'content-type': contentType, ...response.headers };
  if (!(body instanceof Readable)) return reply.code(status).headers(headers).send(body);
  reply.hijack().raw.writeHead(status, headers);
  sendStream(reply, body, log);
  return reply;
}

/** A failure or timeout closes the connection, which tells the client that the body is partial. */
function sendStream({ request, raw }: FastifyReply, body: Readable, log: Log): void {
  if (request.method === 'HEAD' || raw.destroyed) {
    body.destroy();
    raw.end();
    return;
  }
  raw.setTimeout(STREAM_IDLE_TIMEOUT_MS);
  const cancelDeadline = systemClock.after(STREAM_TIMEOUT_MS, () => body.destroy());
  pipeline(body, raw, (err) => {
    cancelDeadline();
    if (err && err.code !== 'ERR_STREAM_PREMATURE_CLOSE')
      log.error({ err }, 'Admin response failed');
  });
}

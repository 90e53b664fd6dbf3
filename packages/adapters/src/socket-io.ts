/**
 * For Socket.IO 4: broadcasts, rooms and requests reach the clients of all processes.
 *
 * @module conclave/socket.io
 */
export { createAdapter, type SocketIoOptions } from './socket-io/adapter.ts'

// Without this, Swift attributes libc types such as sigset_t to CEvent, and files that import only Glibc fail.
#pragma clang module import SwiftGlibc

#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <event2/bufferevent_ssl.h>
#include <event2/event.h>
#include <event2/http.h>
#include <event2/http_struct.h>
#include <event2/keyvalq_struct.h>
#include <event2/listener.h>

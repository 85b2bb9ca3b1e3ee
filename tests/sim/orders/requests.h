/* What the operator may ask of the lab. orders_main.c has the protocol. */
#ifndef TESTS_SIM_ORDERS_REQUESTS_H
#define TESTS_SIM_ORDERS_REQUESTS_H

#include <msgpack.h>

#include "tests/sim/orders/orders.h"

/* requests.c: a task of the lab carries it out. */
void request_begin(const msgpack_object_array *fields);

/* orders_main.c: the caller packs one value, before it waits for anything. */
msgpack_packer lab_answer(uint64_t number);

#endif

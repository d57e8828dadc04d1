name: stead-machine
title: A machine of a stead fleet
summary: Checks the services, ports, keys and certificates that stead init and stead join have set up. It needs root.
license: Apache-2.0
version: 1.0.0

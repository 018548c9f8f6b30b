apiVersion: v2
name: quorate
description: A replicated key-value store that any Redis client can use
version: 0.8.0
appVersion: 0.8.0

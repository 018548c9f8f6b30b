<?php
// PHP sessions with locking, in database 3: php sessions.php PORT. Prints the number of visits.
ini_set('session.save_handler', 'redis');
ini_set('session.save_path', "tcp://127.0.0.1:$argv[1]?database=3");
ini_set('redis.session.locking_enabled', '1');
session_id('visitor');
session_start();
$visits = $_SESSION['visits'] = ($_SESSION['visits'] ?? 0) + 1;
session_write_close();
echo $visits;
